"""The real Argo CD application controller and repo server, beside a `PodCluster`, and Git repositories for them."""

import json
import os
import secrets
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml

from gitops.definitions import resources, wait_established
from gitops.helm import DEPLOY
from gitops.network_namespace import is_isolated
from integration.containers import TETHER
from integration.crds import schemaless
from support.programs import program

# The ports can be fixed: the network namespace is the test's own.
REDIS_PORT, REPO_SERVER_PORT = 16379, 18081
PATIENCE = 300


class Repository:
    """A local Git repository."""

    def __init__(self, path):
        self.path = path
        self.url = path.as_uri()
        path.mkdir()
        self._git("init", "--initial-branch=main")

    def copy(self, source, name):
        shutil.copytree(source, self.path / name, symlinks=True)

    def commit(self, files):
        """`files`: text by path; None deletes."""
        for name, text in files.items():
            path = self.path / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if text is None:
                path.unlink()
            else:
                path.write_text(text)
        self._git("add", "--all")
        self._git("commit", "--message=Change")

    def revert(self):
        self._git("revert", "--no-edit", "HEAD")

    def head(self):
        return self._git("rev-parse", "HEAD").strip()

    def _git(self, *arguments):
        identity = ("-c", "user.name=test", "-c", "user.email=test@example.com")
        environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
        return subprocess.check_output(["git", *identity, *arguments], cwd=self.path, env=environment, text=True)


class Application:
    """An Application that exists or is about to."""

    def __init__(self, cluster, name="stowplan"):
        self._cluster, self._name = cluster, name

    def read(self):
        path = f"/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/{self._name}"
        return self._cluster.api.request("GET", path).body

    def patch(self, change):
        self._cluster.kubectl("patch", "-n=argocd", "application", self._name, "--type=merge", "-p", json.dumps(change))

    def last_attempt(self, repository):
        """Wait until the sync of the newest commit has ended, with all its retries, and return its state."""
        self.patch({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}})
        commit, deadline = repository.head(), time.monotonic() + PATIENCE
        while True:
            # Argo CD removes the last state when it begins a sync, a moment before it writes the new one.
            state = self.read()["status"].get("operationState", {})
            result = state.get("syncResult", {})
            if commit in (result.get("revisions") or [result.get("revision")]) and state["phase"] != "Running":
                return state
            assert time.monotonic() < deadline, state
            time.sleep(0.5)

    def wait(self, health, *repositories, phase="Succeeded"):
        """Until the newest commits are synced and it has this health (None: any). Returns its status."""
        self.patch({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}})
        expected = (health, "Synced", phase, [each.head() for each in repositories])
        deadline = time.monotonic() + PATIENCE
        while True:
            application = self.read()
            status = application.get("status", {})
            sync = status.get("sync", {})
            found = (
                status.get("health", {}).get("status") if health else None,
                sync.get("status"),
                status.get("operationState", {}).get("phase"),
                sync.get("revisions") or [sync.get("revision")],
            )
            if found == expected and "operation" not in application:
                assert status.get("conditions", []) == []
                return status
            if time.monotonic() > deadline:
                odd = [each for each in status.get("resources", ()) if each.get("status") != "Synced"]
                details = (status.get("conditions"), status.get("operationState", {}).get("message"), odd)
                details += tuple(each.get("status") for each in resources(self._cluster.kubectl))
                raise AssertionError(f"{found} is not {expected}\n{details}\n{self._cluster.kubelet.logs()}")
            time.sleep(0.2)


def _configure(kubectl):
    kubectl("create", "namespace", "argocd")
    # Argo CD's package has no CRDs.
    definitions = [schemaless("argoproj.io/v1alpha1", kind) for kind in ("Application", "AppProject")]
    kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(definitions))
    wait_established(kubectl)

    def named(api_version, kind, name, **rest):
        metadata = {"name": name, "namespace": "argocd", "labels": {"app.kubernetes.io/part-of": "argocd"}}
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **rest}

    project = {
        "sourceRepos": ["*"],
        "destinations": [{"server": "*", "namespace": "*"}],
        "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
    }
    objects = (
        named("v1", "ConfigMap", "argocd-cm"),
        named("v1", "Secret", "argocd-secret", stringData={"server.secretkey": secrets.token_hex(16)}),
        named("argoproj.io/v1alpha1", "AppProject", "default", spec=project),
    )
    kubectl("apply", "--filename=-", stdin=yaml.safe_dump_all(objects))
    kubectl("-n=argocd", "patch", "configmap", "argocd-cm", "--patch-file", str(DEPLOY / "argocd/argocd-cm.yaml"))


@contextmanager
def argo_cd(cluster, folder):
    """Runs it; the logs are in `folder`."""
    assert is_isolated(), "Argo CD's controller listens on all addresses: run this through test_argocd.py"
    _configure(cluster.kubectl)
    folder.mkdir()
    kubeconfig = json.loads(cluster.plane.kubeconfig.read_text())
    kubeconfig["contexts"][0]["context"]["namespace"] = "argocd"
    (folder / "kubeconfig").write_text(json.dumps(kubeconfig))
    tools = [str(Path(program(name)).parent) for name in ("helm", "kustomize")]
    environment = {
        "PATH": os.pathsep.join([*tools, os.environ["PATH"]]),
        "HOME": str(folder),
        "TMPDIR": str(folder),
        "KUBECONFIG": str(folder / "kubeconfig"),
        "ARGOCD_FAKE_IN_CLUSTER": "true",
        "ARGOCD_GPG_ENABLED": "false",
        "ARGOCD_SYNC_WAVE_DELAY": "0",
        **{f"ARGOCD_{name}": str(folder) for name in ("TLS_DATA_PATH", "SSH_DATA_PATH", "PLUGINSOCKFILEPATH")},
    }
    redis = f"--redis=127.0.0.1:{REDIS_PORT}"

    with ExitStack() as stack:

        def start(name, *command, port=None):
            log = folder / f"{name}.log"
            process = subprocess.Popen(
                [sys.executable, TETHER, *command],
                cwd=folder,
                env={**environment, "ARGOCD_BINARY_NAME": name},
                stdout=stack.enter_context(log.open("wb")),
                stderr=subprocess.STDOUT,
            )
            stack.callback(process.wait)
            stack.callback(process.kill)
            if port is not None:
                cluster.until(lambda: process.poll() is not None or _accepts(port), f"{name} listens")
                assert process.poll() is None, log.read_text()

        start("redis", program("redis-server"), "--bind", "127.0.0.1", "--port", str(REDIS_PORT), port=REDIS_PORT)
        start(
            *("argocd-repo-server", program("argocd"), redis, "--disable-tls"),
            *("--address=127.0.0.1", "--metrics-address=127.0.0.1", f"--port={REPO_SERVER_PORT}"),
            port=REPO_SERVER_PORT,
        )
        start(
            *("argocd-application-controller", program("argocd"), redis),
            *(f"--repo-server=127.0.0.1:{REPO_SERVER_PORT}", "--repo-server-plaintext"),
            "--commit-server=127.0.0.1:18086",
        )
        yield Application(cluster)


def _accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
