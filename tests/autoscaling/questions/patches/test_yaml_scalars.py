"""One value of a YAML or JSON text is replaced, and all else stays as it was written."""

import pytest

from stowplan_autoscaling.inputs.formats.yaml_scalars import scalars_of, with_scalars


@pytest.mark.parametrize(
    ("text", "value", "expected"),
    [
        ("cpu:   100m  # was 100m\nmemory: 100m\n", "2500m", "cpu:   2500m  # was 100m\nmemory: 100m\n"),
        ("cpu: '100m'\n", "200m", "cpu: '200m'\n"),
        ("a: {cpu: 100m, b: 1}\r\nc: [{cpu: 1}]\r\n", "5m", "a: {cpu: 5m, b: 1}\r\nc: [{cpu: 5m}]\r\n"),
        ("cpu: &size 100m\nb: {cpu: *size}\n", "200m", "cpu: &size 200m\nb: {cpu: *size}\n"),
        # Without quotes, Kubernetes would read a number or a boolean.
        ("cpu: 100m\n", "2", 'cpu: "2"\n'),
        ("cpu: 100m\n", "no", 'cpu: "no"\n'),
        ('{\n\t"cpu": 1\n}\n', "200m", '{\n\t"cpu": "200m"\n}\n'),
        ("- {op: add, path: /a/cpu, value: 1}\n", 2, "- {op: add, path: /a/cpu, value: 2}\n"),
        ("- {op: test, path: /a/cpu, value: 1}\n", 2, "- {op: test, path: /a/cpu, value: 1}\n"),
        ("patch: |-  # inline\n  spec:\n    cpu: 1\n", 2, "patch: |-  # inline\n  spec:\n    cpu: 2\n"),
        ("""patch: '{"cpu": "1"}'\n""", "200m", """patch: '{"cpu": "200m"}'\n"""),
        ("helm:\n  values: |\n    cpu: 1\n", 2, "helm:\n  values: |\n    cpu: 2\n"),
        ("script: |\n  cpu: 1\n", 2, "script: |\n  cpu: 1\n"),
    ],
)
def test_only_the_value_changes(text, value, expected):
    assert with_scalars(text, {scalar: value for scalar in scalars_of(text) if scalar.key == "cpu"}) == expected


def test_a_value_has_its_type_and_its_line_in_the_file():
    text = "replicas: 2\nname: '2'\npatch: |\n  paused: true\n"
    found = sorted((scalar.line, scalar.key, scalar.value) for scalar in scalars_of(text))
    assert found == [(0, "replicas", 2), (1, "name", "2"), (3, "paused", True)]


@pytest.mark.parametrize("text", ["", "cpu: [1", "cpu:\n", "&loop [*loop]"])
def test_an_empty_broken_or_endless_text_has_no_values(text):
    assert scalars_of(text) == []
