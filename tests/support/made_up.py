"""Run the command line with a workload kind and a cloud that do not exist: `python -m support.made_up ARGUMENTS`.

Tables follow from the records when their modules are imported, so this needs a process of its own.
"""

from copy import deepcopy

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.inputs.ecosystem.clouds import CLOUDS
from stowplan_autoscaling.inputs.ecosystem.clouds.records import Cloud, Service, Upgrades
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS, WorkloadKind

FLOCK = WorkloadKind(
    "Flock",
    "flocks",
    "fl",
    "birds.example",
    has_replicas=True,
    rolls_out=True,
    revision_label="birds.example/hash",
    runs_as="Deployment",
)
NKS = Service(name="NKS", group_label="nimbus.example/pool", upgrades=Upgrades(drain_limit=SECOND))
NIMBUS = Cloud(name="nimbus", title="Nimbus", id_prefix="nimbus:", service=NKS)


def register():
    WORKLOAD_KINDS[FLOCK.name] = FLOCK
    CLOUDS.append(NIMBUS)

    from stowplan_autoscaling.inputs.converters import CONVERTERS
    from stowplan_autoscaling.inputs.converters.converter import Converter

    class Flocks(Converter):
        def check(self, workload):
            """Accept any object."""

        def deployment_of(self, workload, referenced):
            spec = {name: workload["spec"][name] for name in ("replicas", "selector", "template")}
            spec = deepcopy(spec)
            for constraint in spec["template"]["spec"].get("topologySpreadConstraints", ()):
                if FLOCK.revision_label in constraint.get("matchLabelKeys", ()):
                    constraint["matchLabelKeys"].append("pod-template-hash")
            return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": workload["metadata"], "spec": spec}

    CONVERTERS[FLOCK.name] = Flocks()


# The processes of the runs import this module too.
register()

if __name__ == "__main__":
    from stowplan_operator.cli import main

    main()
