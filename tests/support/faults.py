"""One fault in a small cluster, without the other runs of a rehearsal."""

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.drill.judging import judged
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.results import read_summary
from support.eks_dump import workload


def play(folder, cluster, fault, **spec):
    source = cluster.write(folder, duration="6h", drill={}, faults=[{"at": "1m", **fault}], **spec)
    run_cell(load_simulation(source), str(folder / "run"), stop=lambda: False)
    kind = "upgrade" if "drain" in fault else next(iter(fault)).removesuffix("Lost")
    return judged(kind, "", read_summary(str(folder / "run")).recovery, ())


def labelled(cluster, labels, nodes=slice(None), cloud=""):
    for node in cluster.items[: len(cluster.nodes)][nodes]:
        node["metadata"]["labels"] |= labels
        if cloud:
            node["spec"]["providerID"] = f"{cloud}:///{node['metadata']['name']}"
    return cluster


def controller(image, container=None, **spec):
    made = workload("Deployment", "controller", 1, cpu="100m", **spec)
    made["spec"]["template"]["spec"]["containers"][0] |= {"image": image, **(container or {})}
    return made
