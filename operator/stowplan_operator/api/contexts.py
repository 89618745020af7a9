"""Read the contexts of a kubeconfig, without loading credentials or the official client, which is slow to import."""

from __future__ import annotations

import os
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

import yaml


class Contexts(NamedTuple):
    """The current context, and the digest of each context's server."""

    current: str | None
    digests: dict[str, str]


def server_digest(server: str) -> str:
    """Return what identifies an API server without showing its address."""
    return sha256(server.rstrip("/").encode()).hexdigest()


def local_contexts(kubeconfig: str | None) -> Contexts:
    """Return the contexts that kubectl would see. Of several files, the first that has a value wins."""
    current = None
    clusters: dict[str, str] = {}
    digests: dict[str, str] = {}
    for path in (kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config").split(os.pathsep):
        # A broken file is reported when a connection is loaded from it.
        with suppress(OSError, RuntimeError, ValueError, yaml.YAMLError, AttributeError, KeyError, TypeError):
            config = yaml.safe_load(Path(path).expanduser().read_bytes())
            if not current and isinstance(config.get("current-context"), str):
                current = config["current-context"]
            for entry in config.get("contexts") or ():
                clusters.setdefault(str(entry["name"]), str(entry["context"].get("cluster")))
            for entry in config.get("clusters") or ():
                digests.setdefault(str(entry["name"]), server_digest(entry["cluster"].get("server", "")))
    return Contexts(current or None, {name: digests.get(cluster, "") for name, cluster in clusters.items()})
