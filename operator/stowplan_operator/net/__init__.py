"""This package guards the requests to URLs that custom resources name, such as those of extenders.

The rules that keep such a URL away from the node, the cloud's metadata service and the API server belong here.
"""

# Only modules without I/O are imported here, because the check of a text needs no HTTP client.
from .addresses import parse_network
from .rules import DEFAULT_RULES, UrlRefusedError, UrlRules
from .urls import check_url, is_host_name, split_url

__all__ = ["DEFAULT_RULES", "UrlRefusedError", "UrlRules", "check_url", "is_host_name", "parse_network", "split_url"]
