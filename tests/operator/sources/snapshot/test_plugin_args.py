"""Which args of a plugin are masked."""

import json
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.schema.plugin_args import MASK, masked_args, masked_profile
from stowplan_operator.sources.snapshot.redaction import redact

EXAMPLES = Path(__file__).resolve().parents[4] / "examples"


@pytest.mark.parametrize(
    ("args", "masked"),
    [
        (
            {"apiToken": "t", "API_KEY": "k", "passphrase": "p"},
            dict.fromkeys(("apiToken", "API_KEY", "passphrase"), MASK),
        ),
        ({"auth": {"user": "u", "retries": 2}}, {"auth": {"user": MASK, "retries": 2}}),
        (
            {"password": 1234, "api_key": 5678, "developerToken": 1.5},
            dict.fromkeys(("password", "api_key", "developerToken"), MASK),
        ),
        ({"env": [{"name": "DB_PASSWORD", "value": 1234}]}, {"env": [{"name": "DB_PASSWORD", "value": MASK}]}),
        ({"headers": ["X-Api: k"]}, {"headers": [MASK]}),
        ({"env": [{"name": "TOKEN", "value": "t"}]}, {"env": [{"name": "TOKEN", "value": MASK}]}),
        ({"grid": {"name": "eu", "key": "k"}}, {"grid": {"name": "eu", "key": MASK}}),
        ({"gridRef": {"token": "t"}}, {"gridRef": {"token": MASK}}),
        ({"url": "https://u:p/w@grid/v1?k=v"}, {"url": f"https://{MASK}@grid/v1?{MASK}"}),
        ({"url": "https://u:p?w@grid/v1"}, {"url": f"https://{MASK}"}),
        ({"modelPath": "s3://u:p@models/a"}, {"modelPath": f"s3://{MASK}@models/a"}),
        ({"settings": '{"token": "t"}'}, {"settings": f'{{"token": "{MASK}"}}'}),
    ],
)
def test_credentials_are_masked_and_masking_again_changes_nothing(args, masked):
    assert masked_args(args) == masked
    assert masked_args(masked) == masked


@pytest.mark.parametrize(
    "args",
    [
        {"topologyKey": "zone", "labelKey": "team", "weight": 2},
        {"nodeLabelKey": "team", "rackTopologyKey": "rack", "annotation_key": "carbon", "taintKey": "gpu"},
        {"tolerations": [{"key": "gpu", "value": "true", "effect": "NoSchedule"}]},
        {"connectionTimeout": "5s", "tokenRefreshInterval": "1h30m"},
        {"maxConnections": 10, "maxTokens": 4096, "costPerToken": 0.1, "shardKey": 3, "useToken": True},
        {"tokenFile": "/a", "secretPath": "/a", "secretName": "a", "token_file": "/a"},
        {"auth": {"secretKeyRef": {"name": "grid", "key": "token"}}},
        {"matchExpressions": [{"key": "zone", "operator": "In", "values": ["a"]}]},
        {"url": "https://grid.example.com:8443/v1", "token": "", "tokensPerSecond": 5, "template": "{zone}"},
    ],
)
def test_other_args_stay(args):
    assert masked_args(args) == args


def test_no_example_loses_an_arg():
    documents = [found for path in EXAMPLES.glob("profiles/*.yaml") for found in yaml.safe_load_all(path.read_text())]
    specs = [document["spec"] for document in documents if document and "pluginConfig" in document.get("spec", {})]
    assert specs
    assert list(map(masked_profile, specs)) == specs


def test_a_dumped_profile_keeps_neither_its_credential_nor_a_checksum_of_it():
    def stored(token):
        spec = {"pluginConfig": [{"name": "Grid", "args": {"token": token}}]}
        metadata = {"name": "grid", "uid": "1"}
        return redact(
            {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile", "metadata": metadata, "spec": spec}
        )

    assert stored("made-up") == stored("another")
    assert "made-up" not in json.dumps(stored("made-up"))
