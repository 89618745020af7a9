"""spec.recording: what the real cluster did during the simulated time, for the backtest."""

from __future__ import annotations

from .base import Names, Part, option, parts


class RecordingSpec(Part):
    """What the real cluster did. `stowplan plan` writes it; `stowplan compare` checks the baseline against it."""

    file: str = option(
        "",
        "A CSV file, relative to this file: seconds since the start, then any of nodes, cost (per hour) and one column "
        "of replicas per workload, named as in Deployment shop/web. A row holds until the next; the last ends it. "
        "Empty: there is no backtest.",
        max_length=4096,
    )
    warnings: Names = parts("Warnings about the quality of the history, repeated in every result.", max_length=256)
