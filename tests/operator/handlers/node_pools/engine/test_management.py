"""The management cluster's client follows its kubeconfig, never quotes it, and waits only once for a hung server."""

import asyncio
import json
from contextlib import aclosing

import pytest

from stowplan_operator.api.call import Call, Reply
from stowplan_operator.api.client import ApiClient
from stowplan_operator.handlers.node_pools.engine.management import ManagementCluster

READ = Call("GET", "/apis")


def kubeconfig(token="hunter2", server="https://management.invalid", context="own"):
    config = {
        "clusters": [{"name": "own", "cluster": {"server": server}}],
        "users": [{"name": "own", "user": {"token": token}}],
        "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}],
        "current-context": context,
    }
    return json.dumps(config)


async def until_it_answers(cluster):
    async with asyncio.timeout(30):
        while not (await cluster.call(READ)).is_success:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "cannot be read"),
        ("", "cannot be used"),
        ("token: *hunter2", "cannot be used"),
        (kubeconfig(context="hunter2"), "cannot be used"),
        (kubeconfig(server="http://admin:hunter2@management.invalid"), "cannot be used"),
        (kubeconfig(), "wrong or has expired"),
    ],
)
def test_a_wrong_kubeconfig_is_not_quoted_and_its_replacement_is_used(tmp_path, monkeypatch, caplog, content, message):
    async def answer(client, call):
        return Reply(status=200 if client.connection.credential.header == "Bearer right" else 401)

    monkeypatch.setattr(ApiClient, "call", answer)
    path = tmp_path / "kubeconfig"
    if content is not None:
        path.write_text(content)

    async def play():
        async with aclosing(ManagementCluster(path)) as cluster:
            first = await cluster.call(READ)
            path.write_text(kubeconfig("right"))
            await until_it_answers(cluster)
            return str(first.error())

    error = asyncio.run(play())
    assert message in error
    assert "hunter2" not in error + caplog.text


def test_after_a_timeout_only_a_read_in_the_background_waits_for_the_server(tmp_path, monkeypatch):
    methods, is_back = [], asyncio.Event()

    async def answer(client, call):
        methods.append(call.method)
        if call.method == "PUT":
            raise TimeoutError
        await is_back.wait()
        return Reply(status=200)

    monkeypatch.setattr(ApiClient, "call", answer)
    (tmp_path / "kubeconfig").write_text(kubeconfig())

    async def play():
        async with aclosing(ManagementCluster(tmp_path / "kubeconfig")) as cluster:
            for _ in range(3):
                assert "cannot be reached" in (await cluster.call(Call("PUT", "/scale"))).message
            is_back.set()
            await until_it_answers(cluster)

    asyncio.run(play())
    assert methods == ["PUT", "GET", "GET"]
