"""A catalog of two machine types, and constant series for their nodes."""

import numpy as np

from stowplan_autoscaling.questions.fitting import Series
from support.recorded_cluster import START

CATALOG = b"name,vcpus,memory_mib,price\nsize-4,4,16384,0.2\nsize-16,16,65536,0.7\n"


def series(value, since=0, until=900, **labels):
    times = START + np.arange(since, until + 1, 30.0)
    return Series(labels, times, np.full(len(times), float(value)))
