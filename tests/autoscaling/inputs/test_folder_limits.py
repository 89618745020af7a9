"""A folder that would exhaust the memory or hang its reader is refused before it is parsed."""

import gzip
import os

import pytest

from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.formats import sources


@pytest.mark.parametrize(("suffix", "said"), [("json.gz", "10 kB when"), ("yaml.gz", "5 kB of YAML")])
def test_the_unpacked_files_count_together(tmp_path, monkeypatch, suffix, said):
    monkeypatch.setattr(sources, "MAX_FOLDER_BYTES", 10_000)
    monkeypatch.setattr(sources, "MAX_FOLDER_YAML_BYTES", 5_000)
    for name in "abc":
        (tmp_path / f"{name}.{suffix}").write_bytes(gzip.compress(b" " * 1000) * 4)
    with pytest.raises(InputError, match=f"{tmp_path.name}: holds more than {said}"):
        sources.find_files([str(tmp_path)])
    with sources.input_limit(12_000):
        assert len(sources.find_files([str(tmp_path)])) == 3


def test_a_pipe_is_read_only_if_it_is_named(tmp_path):
    os.mkfifo(pipe := str(tmp_path / "p.yaml"))
    assert sources.find_files([pipe]) == [pipe]
    with pytest.raises(InputError, match=r"p\.yaml: is a pipe"):
        sources.find_files([str(tmp_path)])
