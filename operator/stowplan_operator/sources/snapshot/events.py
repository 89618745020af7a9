"""List a cluster's Events within a limit of time. A snapshot is whole without them."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

from stowplan_autoscaling.cosim.loading.schema.kinds import EVENTS
from stowplan_autoscaling.cosim.results.event_reasons import ROUTINE
from stowplan_autoscaling.questions.fitting.events.keeping import EventKeeper

from .listing import AbsentError, ForbiddenError, Lister, OutOfTimeError, SnapshotError

MOST_SECONDS: Final = 8.0
"""With the time to read the last page and to write what is kept, Events take at most ten seconds."""
_SELECTOR: Final = ",".join(f"reason!={reason}" for reason in ROUTINE)


def list_events(lister: Lister, keeper: EventKeeper, report: Callable[[str, int, int], None] | None) -> str:
    """Give the cluster's Events to the keeper. Return a line that says why some are missing, or the empty string."""
    done = 0
    try:
        with lister.until(time.monotonic() + MOST_SECONDS):
            for _, page in lister.pages(EVENTS, _SELECTOR):
                for item in page.items or ():
                    keeper.add_event({"apiVersion": "v1", "kind": EVENTS.kind, **item})
                done += len(page.items or ())
                if keeper.is_full:
                    return _stopped_early(done)
                if report is not None:
                    report(f"listing {EVENTS.resource}", done, 0)
    except AbsentError:
        return ""
    except ForbiddenError:
        return "RBAC forbids listing events, so findings do not quote them. Ask for the list permission on events"
    except OutOfTimeError:
        return _stopped_early(done)
    except SnapshotError:
        return "the API server failed to list events, so some findings may not quote them"
    return ""


def _stopped_early(done: int) -> str:
    return f"the listing of events stopped early, after {done:,} of them, so some findings may not quote them"
