"""The Action's installer with the real pip and uv, behind a package index whose certificate a company's CA signed."""

import hashlib
import os
import shutil
import ssl
import subprocess
import sys
import zipfile

import pytest

from support.certificates import self_signed, signed_by
from support.file_server import serving
from support.programs import program

pytestmark = pytest.mark.slow

PROJECT = """
[build-system]
requires = []
build-backend = "backend"
"""
BACKEND = """
import shutil
def build_wheel(folder, *_, **__):
    shutil.copy({!r}, folder)
    return "product-1-py3-none-any.whl"
"""


def wheel(index, name, files):
    """Add a package to the index, and return its line for a requirements file."""
    path = index / name / f"{name}-1-py3-none-any.whl"
    path.parent.mkdir(parents=True)
    about = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": "",
    }
    with zipfile.ZipFile(path, "w") as archive:
        for file, text in (files | {f"{name}-1.dist-info/{file}": text for file, text in about.items()}).items():
            entry = zipfile.ZipInfo(file)
            entry.external_attr = 0o100755 << 16
            archive.writestr(entry, text)
    return f"{name}==1 --hash=sha256:{hashlib.sha256(path.read_bytes()).hexdigest()}\n"


@pytest.fixture
def install(repository, tmp_path):
    """Return a function that runs the installer in a checkout with three tiny packages. The CA is in company.crt."""
    index, deploy = tmp_path / "index", tmp_path / "checkout/deploy"
    backend = BACKEND.format(str(index / "product/product-1-py3-none-any.whl"))
    wheel(index, "product", {"product.py": "import library"})
    files = {
        "github-action/uv-requirements.txt": wheel(
            index, "uv", {"uv-1.data/scripts/uv": f'#!/bin/sh\nexec "{program("uv")}" "$@"\n'}
        ),
        "image/requirements.txt": wheel(index, "library", {"library.py": ""}),
        "image/build-requirements.txt": wheel(index, "backend", {"backend.py": backend}),
        "../pyproject.toml": PROJECT,
    }
    for name, text in files.items():
        (deploy / name).parent.mkdir(parents=True, exist_ok=True)
        (deploy / name).write_text(text)
    script = shutil.copy(repository / "deploy/github-action/install.sh", deploy / "github-action")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*signed_by(self_signed(tmp_path, "company"), tmp_path, "index"))
    with serving(index, context) as url:

        def run(**settings):
            runner = {"PATH": os.environ["PATH"], "HOME": tmp_path, "RUNNER_TEMP": tmp_path, "PYTHON": sys.executable}
            runner |= {"PIP_INDEX_URL": url, "UV_DEFAULT_INDEX": url, "PIP_RETRIES": "0", "UV_HTTP_RETRIES": "0"}
            runner |= {"PIP_CONFIG_FILE": os.devnull, **settings}
            return subprocess.run(
                ["bash", script], env=runner, cwd=tmp_path, capture_output=True, text=True, check=False
            )

        yield run


def is_installed(tmp_path):
    return subprocess.run([tmp_path / "stowplan/bin/python", "-c", "import product"], check=False).returncode == 0


def test_uv_trusts_the_authority_of_pip_cert(install, tmp_path):
    done = install(PIP_CERT="company.crt")
    assert (done.returncode, done.stdout) == (0, ""), done.stderr
    assert is_installed(tmp_path)


def test_pip_installs_if_only_its_own_configuration_names_the_authority(install, tmp_path):
    (tmp_path / "pip.conf").write_text(f"[global]\ncert = {tmp_path}/company.crt\n")
    done = install(PIP_CONFIG_FILE=tmp_path / "pip.conf")
    assert (done.returncode, "so pip installs them" in done.stdout) == (0, True), done.stderr
    assert is_installed(tmp_path)


@pytest.mark.further_case
def test_a_package_with_another_hash_is_installed_by_neither(install, tmp_path):
    (tmp_path / "checkout/deploy/image/requirements.txt").write_text(f"library==1 --hash=sha256:{'0' * 64}\n")
    done = install(PIP_CERT="company.crt")
    assert (done.returncode, "DO NOT MATCH THE HASHES" in done.stderr) == (1, True), done.stderr
