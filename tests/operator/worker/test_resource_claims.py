"""The worker's writes to resource claims."""

from msgspec.structs import replace

from stowplan_operator.worker.requests import UNKNOWN, Answer
from stowplan_operator.worker.writes import PodWrites
from stowplan_scheduler.effects import ClaimWrite, PreBind, ReleaseClaim
from stowplan_scheduler.objects import ObjectMeta, Pod, ResourceClaim

POD = Pod(metadata=ObjectMeta(name="p", uid="u"))
WRITE = PreBind(id=1, pod=POD, node_name="n", plugin="", resource_claims=(ClaimWrite(ResourceClaim()),))
RELEASE = ReleaseClaim(id=2, namespace="", name="c", pod_uid="u")


def writes():
    sent = []
    return PodWrites(10, lambda: len(sent), sent.append), sent


def test_a_release_does_not_overtake_the_write_in_flight():
    made, sent = writes()
    made.prepare(WRITE)
    made.run(0, lambda _: True)
    made.release(RELEASE)
    made.run(0, lambda _: False)
    assert len(sent) == 1
    assert made.answered(Answer(id=0, status=200, version=7), 0, leading=True).outcome.version == 7
    made.run(0, lambda _: False)
    assert sent[1].change is RELEASE
    assert made.answered(Answer(id=1, status=404), 0, leading=True).outcome.is_done


def test_a_write_without_an_answer_is_repeated_and_a_conflict_is_final():
    made, sent = writes()
    made.prepare(WRITE)
    made.run(0, lambda _: True)
    assert made.answered(Answer(id=0, status=UNKNOWN), 0, leading=True) is None
    made.run(made.wake_at(), lambda _: True)
    assert sent[1] == replace(sent[0], id=1)
    assert not made.answered(Answer(id=1, status=409, message="elsewhere"), 0, leading=True).outcome.is_done
