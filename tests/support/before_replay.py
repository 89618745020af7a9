"""End `stowplan plan` where the replay of the whole cluster would begin, for tests of what is decided before it."""

from contextlib import contextmanager
from unittest.mock import patch

from stowplan_operator.planning import driver, stages


@contextmanager
def ending_before_replay():
    """Yield a list that gets the reason of each command that reaches the replay. Such a command exits with 0.

    The reason is the one that the replay stores as `scope.reason` of an answer with --quick.
    """
    reasons = []

    def end(inquiry):
        reasons.append(inquiry.why_whole)
        raise SystemExit(0)

    with patch.object(driver, "STAGES", [end if stage is stages.replay else stage for stage in stages.STAGES]):
        yield reasons
