"""Timelines of the real controller, sync by sync."""

from __future__ import annotations

import json
import subprocess

import pytest

from conformance.drivers import python_with_drivers


@pytest.mark.slow
def test_the_command_line_answers_line_by_line() -> None:
    """An autoscaler that the API server refuses is an answer, too."""
    scenario = {
        "id": "one",
        "hpa": {"metadata": {"name": "web"}, "spec": {"maxReplicas": 0}},
        "target": {"kind": "Deployment", "name": "web", "replicas": 1},
        "until": 10,
    }
    command = [*python_with_drivers(), "-m", "conformance.drivers.controllers"]
    text = f"{json.dumps(scenario)}\n\n"
    output = subprocess.run([*command, "hpa"], input=text, check=True, capture_output=True, text=True).stdout
    answers = [json.loads(line) for line in output.splitlines()]
    assert [answer["id"] for answer in answers] == ["one"]
    assert "spec.maxReplicas: Required value" in answers[0]["invalid"]
    wrong = subprocess.run([*command, "nothing"], check=False, capture_output=True, text=True)
    assert wrong.returncode == 2
    assert wrong.stderr.startswith("usage: ")
