"""The results of an anonymized cluster never share a directory with real names."""

import pytest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.directory import claim_directory, separate_anonymized


@pytest.mark.parametrize("earlier", ["recording.stowplan", "patches", "kept"])
def test_a_directory_is_refused_once_it_has_results_of_a_real_cluster(tmp_path, earlier):
    claim_directory(str(tmp_path))
    for _ in range(2):
        separate_anonymized(tmp_path, [], is_anonymized=True)
        (tmp_path / earlier).touch()
    separate_anonymized(tmp_path, [], is_anonymized=False)
    with pytest.raises(InputError, match="name a new directory with --results"):
        separate_anonymized(tmp_path, [], is_anonymized=True)
    assert (tmp_path / earlier).exists()
