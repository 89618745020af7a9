"""The client of the management cluster, which has the targets of mode Scale and their Machines.

The errors of the kubeconfig's loader and of the network can quote the file, so fixed messages replace them.
"""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from typing import Final

from stowplan_operator.api.call import Call, Reply
from stowplan_operator.api.client import TIMEOUT, ApiClient
from stowplan_operator.api.connection import Connection, ConnectionSettingsError, Credential, load_connection

_UNREADABLE: Final = "the file of --management-kubeconfig cannot be read: check the name and the key of its Secret"
_UNUSABLE: Final = (
    "the file of --management-kubeconfig cannot be used: it must be a kubeconfig with a current-context, an https "
    "server, a certificate authority and a working credential"
)
_REFUSED: Final = "the management cluster refuses the credential of --management-kubeconfig: it is wrong or has expired"
_AWAY: Final = (
    "the management cluster cannot be reached: check that it is up, the NetworkPolicy, and the server and the "
    "certificates in --management-kubeconfig"
)


class ManagementCluster:
    """A Caller that follows changes of its kubeconfig.

    After a call without an answer, calls fail at once until a read in the background gets one. So a cluster that hangs
    delays one scan, and not all of them.
    """

    def __init__(self, kubeconfig: Path) -> None:
        self._kubeconfig = kubeconfig
        self._content: bytes | None = None
        self._client: ApiClient | None = None
        self._open_client = AsyncExitStack()
        self._loading = asyncio.Lock()
        self._failure: Reply | None = None
        self._probe_call = Call("GET", "/version")
        self._probe: asyncio.Task[None] | None = None

    async def call(self, call: Call) -> Reply:
        """Carry out one call."""
        if self._failure is not None:
            if self._probe is None or self._probe.done():
                self._probe = asyncio.create_task(self._try_again(), name="probe of the management cluster")
            return self._failure
        reply = await self._send(call)
        if reply.is_unknown:
            self._failure = reply
            # Only some requests may hang, such as those that need Cluster API's conversion webhook.
            self._probe_call = call if call.method == "GET" else Call("GET", "/version")
        return reply

    async def aclose(self) -> None:
        """End the probe and the connections."""
        if self._probe is not None:
            self._probe.cancel()
            await asyncio.gather(self._probe, return_exceptions=True)
        await self._open_client.aclose()

    async def _try_again(self) -> None:
        # A file that the kubeconfig names may have changed, such as its certificate authority.
        self._content = None
        reply = await self._send(self._probe_call)
        self._failure = reply if reply.is_unknown else None

    async def _send(self, call: Call) -> Reply:
        try:
            async with asyncio.timeout(TIMEOUT):
                client = await self._current_client()
                reply = await client.call(call)
        except TimeoutError:
            return Reply(status=0, message=_AWAY)
        except OSError:
            return Reply(status=0, message=_UNREADABLE)
        except (ConnectionSettingsError, ValueError):
            # aiohttp raises ValueError for a server or a token that no request can carry.
            return Reply(status=0, message=_UNUSABLE)
        if reply.status == HTTPStatus.UNAUTHORIZED:
            return Reply(status=reply.status, reason="Unauthorized", message=_REFUSED)
        return Reply(status=0, message=_AWAY) if reply.is_unknown else reply

    async def _current_client(self) -> ApiClient:
        async with self._loading:
            content = self._kubeconfig.read_bytes()
            if self._client is None or content != self._content:
                self._client = None
                await self._open_client.aclose()
                connection = await asyncio.to_thread(_load, self._kubeconfig)
                self._client = await self._open_client.enter_async_context(ApiClient(connection))
                self._content = content
            return self._client


def _load(kubeconfig: Path) -> Connection:
    """Return a connection whose failed renewals, which the client logs, do not quote the file."""
    connection = load_connection(kubeconfig)

    def renew(forced: bool) -> Credential:
        try:
            return connection.renew(forced)
        except ConnectionSettingsError:
            raise ConnectionSettingsError(_UNUSABLE) from None

    return replace(connection, renew=renew)
