"""The page /workers/metrics: the metrics of all child workers, so that one scrape target covers every group."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from typing import Final

from .runtimes import Runtime

_NAME: Final = re.compile(rb"[^{ ]+")


async def child_metrics(runtime: Runtime) -> bytes:
    """Workers that are Deployments, or that do not answer, are left out."""
    groups = sorted({report.group for report in runtime.reports()})
    pages = await asyncio.gather(*(runtime.metrics(group, "/metrics") for group in groups))
    return merged({group: page for group, page in zip(groups, pages, strict=True) if page is not None})


def merged(pages: Mapping[str, bytes]) -> bytes:
    """Join pages in Prometheus's text format, adding each page's key as the label `worker_group`.

    The format allows a family only once. Lines are edited as text, so that numbers keep the form that Go gives them.
    """
    families: dict[bytes, dict[bytes, None]] = {}
    for group, page in pages.items():
        label = f'worker_group="{group}"'.encode()
        lines: dict[bytes, None] = {}
        for line in page.split(b"\n"):
            if line.startswith((b"# HELP ", b"# TYPE ")):
                lines = families.setdefault(line.split(b" ")[2], {})
                lines[line] = None
            elif not line.startswith(b"#") and (name := _NAME.match(line)):
                rest = line[name.end() :]
                rest = b"," + rest[1:] if rest.startswith(b"{") else b"}" + rest
                lines[name[0] + b"{" + label + rest] = None
    return b"".join(line + b"\n" for lines in families.values() for line in lines)
