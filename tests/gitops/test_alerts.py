"""The alert rules, checked by the real promtool."""

import subprocess

from deploy.manifests import read
from gitops.helm import REPOSITORY
from gitops.monitoring import MONITORING, alerts
from support.prometheus import program


def test_the_rules_pass_their_unit_tests():
    command = [program("promtool"), "test", "rules", MONITORING / "alerts.test.yaml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_alert_is_documented_and_tested_both_firing_and_silent():
    (file,) = read(MONITORING / "alerts.test.yaml")
    checks = {
        (each["alertname"], bool(each["exp_alerts"])) for test in file["tests"] for each in test["alert_rule_test"]
    }
    assert checks == {(rule["alert"], fires) for rule in alerts() for fires in (True, False)}
    page = (REPOSITORY / "docs/reference/monitoring.md").read_text()
    assert [rule["alert"] for rule in alerts() if f"`{rule['alert']}`" not in page] == []
