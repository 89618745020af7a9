"""Word the present faults that a change ends."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.results.findings import is_broken
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.findings.wording import is_held_up
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject

FIXED: Final = {
    "no-ready-pod": "{} would no longer go down.",
    "pods-pending": "Pods of {} would no longer stay Pending.",
    "no-pool-fits": "A node pool could run the pods of {}.",
    "pods-preempted": "Pods of {} would no longer be preempted.",
    "pods-evicted": "The kubelet would no longer evict pods of {}.",
    "single-replica-moved": "The node autoscaler would no longer evict the only replica of {}.",
    "gpus-fragmented": "Pods of {} would find enough free GPUs on one node.",
    "replicas-not-created": "The API server would no longer refuse pods of {}.",
    "replicas-not-ready": "The replicas of {} would become ready.",
    "rollout-stalled": "The rollout of {} would finish.",
    "requests-failed": "{} would serve its load.",
    "oom-killed": "Containers of {} would no longer be OOM-killed.",
    "recorded-oom-kills": "The OOM kills of {} should end.",
    "recorded-throttling": "The CPU throttling of {} should end.",
    "hpa-at-max": "{} would no longer stay at its maximum.",
    "hpa-at-min": "{} would no longer keep idle replicas for its minimum.",
    "hpa-failing": "{} would be able to scale again.",
    "hpa-flapping": "{} would no longer flap.",
}
"""The sentence for a finding that a change ends, by its code."""


def repair_sentence(subject: Subject) -> str:
    """Return the sentence on the gravest present fault that a change ends, or "" if it ends none."""
    for found in subject.fixed():
        # Any change of nodes or placement moves the simulated outages from some workloads to others.
        is_real = found.lasted is not None or "recorded_at" in found.evidence
        may_be_chance = subject.is_cluster_wide and found.code == "no-ready-pod" and not is_real
        if is_broken(found) and found.code in FIXED and not may_be_chance:
            code = "replicas-not-ready" if is_held_up(found) else found.code
            if "rollout" in found.evidence:
                code = "rollout-stalled"
            return FIXED[code].format(named(found.objects[:1]))
    return ""
