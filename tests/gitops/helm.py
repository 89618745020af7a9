"""Runs the real Helm and Kustomize."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

import yaml

from deploy.manifests import OWN_NAMESPACE, name_of
from support.programs import program

REPOSITORY = Path(__file__).parents[2]
DEPLOY = REPOSITORY / "deploy"
CHART = DEPLOY / "helm" / "stowplan"
POLICY = "NetworkPolicy stowplan-system/stowplan-allowed"
DNS_ANYWHERE = {"ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]}


class HelmError(Exception):
    """Helm failed; the text is its standard error."""


def helm(*arguments, values=None, kubeconfig=os.devnull, namespace=OWN_NAMESPACE):
    """Returns the standard output. The user's Helm settings and cluster are never used."""
    command = [program("helm"), *map(str, arguments), f"--namespace={namespace}"]
    if values is not None:
        command.append("--values=-")
    with tempfile.TemporaryDirectory() as home:
        environment = {"HOME": home, "KUBECONFIG": str(kubeconfig)}
        done = subprocess.run(
            command, input=json.dumps(values), env=environment, capture_output=True, text=True, check=False
        )
    if done.returncode != 0:
        raise HelmError(done.stderr)
    return done.stdout


def rendered(values=None, *flags, chart=CHART, namespace=OWN_NAMESPACE):
    """The chart's objects by name, such as "Role stowplan-system/stowplan-worker"."""
    flags = flags or ("--kube-version=1.37.2",)
    return _by_name(helm("template", "stowplan", chart, *flags, values=values, namespace=namespace))


def kustomized(directory):
    """The objects of a kustomization, by name."""
    return _by_name(subprocess.check_output([program("kustomize"), "build", directory], text=True))


def as_of_the_chart(objects):
    """Give a kustomization's objects the chart's differences, in place: no Namespace, and DNS to any address.

    The chart protects its CRDs only with crds.keep, and then by Helm's annotation in place of that of Flux.
    """
    for each in objects.values():
        if each["kind"] == "CustomResourceDefinition":
            annotations = each["metadata"]["annotations"]
            del annotations["kustomize.toolkit.fluxcd.io/prune"]
            if "helm.sh/resource-policy" not in annotations:
                del each["metadata"]["annotations"]
    del objects["Namespace stowplan-system"]
    objects[POLICY]["spec"]["egress"].append(DNS_ANYWHERE)
    return objects


def _by_name(text):
    objects = [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]
    by_name = {name_of(each): each for each in objects}
    assert len(by_name) == len(objects), "an object is rendered twice"
    return by_name
