"""The design of `make live-queues`: its workers, messages and changes. Times count from the window's start."""

import random
from typing import NamedTuple

WARM_UP, WINDOW = 120, 1080


class Worker(NamedTuple):
    """Loads are in busy pods. A batch is so many messages at once, and there are two in the window."""

    seconds: float
    target: int
    min: int
    max: int
    calm_load: float = 0
    rush_load: float = 0
    batch: int = 0
    prefetch: int = 1


WORKERS = {
    "resize": Worker(seconds=2, target=5, min=1, max=12, calm_load=2, rush_load=8),
    "mailer": Worker(seconds=0.6, target=50, min=1, max=9, calm_load=0.7, rush_load=0.7, batch=600),
    "reports": Worker(seconds=8, target=4, min=1, max=9, batch=120),
    "indexer": Worker(seconds=1, target=20, min=2, max=9, calm_load=1, rush_load=6, prefetch=50),
}


def arms(worker):
    """Return the change of each twin, with the keys of `plan --set`."""
    return {
        "current": {},
        "again": {},
        "higher-target": {"target": 4 * worker.target},
        "lower-max": {"max": worker.max // 3},
        "higher-min": {"min": 4},
    }


def messages(name, seed, warm_up, window):
    """Return each message's arrival and seconds of work. Arrivals are Poisson, with one rush, plus the batches."""
    worker, draw = WORKERS[name], random.Random(f"{seed}/{name}")
    begins = draw.uniform(0.1, 0.2) * window
    ends = begins + 0.3 * window
    arrivals = [begins, begins + 0.5 * window] * worker.batch
    now = -warm_up
    while worker.calm_load and now < window + 60:
        arrivals.append(now)
        rush = max(0, min(1, (now - begins) / 60, (ends - now) / 60))
        load = worker.calm_load + rush * (worker.rush_load - worker.calm_load)
        now += draw.expovariate(load / worker.seconds)
    return [(arrival, round(draw.gammavariate(4, worker.seconds / 4), 3)) for arrival in sorted(arrivals)]
