"""Kubeconfig files for tests that connect to nothing."""

import json
from pathlib import Path


def write_kubeconfig(path, **servers):
    """Write a context for each server, and return the path. The first is current."""
    config = {
        "current-context": next(iter(servers)),
        "contexts": [{"name": name, "context": {"cluster": name}} for name in servers],
        "clusters": [
            {"name": name, "cluster": {"server": f"https://{host}.invalid"}} for name, host in servers.items()
        ],
    }
    Path(path).write_text(json.dumps(config))
    return str(path)
