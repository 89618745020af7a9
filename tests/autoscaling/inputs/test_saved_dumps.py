"""Dumps as kubectl and the tools for support bundles save them."""

import bz2
import gzip
import json
import lzma
import shutil

import pytest
import yaml

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting import read_objects

NODES = {"apiVersion": "v1", "kind": "NodeList", "items": [{"metadata": {"name": "a"}}]}
LOGS = (
    "==== START logs for container app of pod shop/web ====\nup\n==== END logs for container app of pod shop/web ====\n"
)


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize("logs", ["", LOGS], ids=["no logs", "logs"])
@pytest.mark.parametrize("dumps", [json.dumps, yaml.safe_dump], ids=["json", "yaml"])
def test_the_closing_line_of_kubectl_is_no_part_of_the_dump(tmp_path, dumps, logs, line_end):
    path = tmp_path / "dump.txt"
    path.write_text(f"{dumps(NODES)}\n{logs}Cluster info dumped to standard output\n\n", newline=line_end)
    assert [value["kind"] for value in read_objects(str(path))] == ["Node"]


def test_other_text_after_a_dump_is_still_an_error(tmp_path):
    (path := tmp_path / "dump.txt").write_text(f"{json.dumps(NODES)}\nerror: the server has closed the connection\n")
    with pytest.raises(InputError, match="not valid JSON"):
        read_objects(str(path))


@pytest.mark.parametrize("form", ["zip", "tar", "gztar", "bztar", "xztar"])
def test_an_archive_is_to_be_unpacked(tmp_path, form):
    (tmp_path / "bundle").mkdir()
    (tmp_path / "bundle/nodes.json").write_text(json.dumps(NODES))
    archive = shutil.make_archive(str(tmp_path / "saved"), form, tmp_path, "bundle")
    with pytest.raises(InputError, match="unpack it"):
        read_objects(archive)


@pytest.mark.parametrize("compress", [bz2.compress, lzma.compress, lambda data: gzip.compress(gzip.compress(data))])
def test_another_compression_than_gzip_is_named(tmp_path, compress):
    (path := tmp_path / "nodes.json").write_bytes(compress(json.dumps(NODES).encode()))
    with pytest.raises(InputError, match=r"is compressed with .*: unpack it"):
        read_objects(str(path))
