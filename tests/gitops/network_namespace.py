"""Runs a command in a Linux network namespace that has only loopback.

Argo CD's controller serves its metrics on all addresses and has no flag against that, so it may run nowhere else.
"""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys

OUTSIDE = "STOWPLAN_OUTER_NETWORK"
GET_FLAGS, SET_FLAGS, UP = 0x8913, 0x8914, 1
"""SIOCGIFFLAGS, SIOCSIFFLAGS and IFF_UP."""

REQUEST = struct.Struct("16sH22x")


def isolated(command):
    """The command line that runs `command` isolated, or None if this machine allows no such namespace."""
    if shutil.which("unshare") is None:
        return None
    # Without privileges a user namespace is needed, too.
    for flags in ("-n", "-rn"):
        prefix = ["unshare", flags, sys.executable, __file__, _own_namespace()]
        if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode == 0:
            return [*prefix, *command]
    return None


def is_isolated():
    """Whether this process was started by `isolated` and has no interface up but loopback."""
    if os.environ.get(OUTSIDE) in {None, _own_namespace()}:
        return False
    return [name for _, name in socket.if_nameindex() if _flags(GET_FLAGS, name) & UP] == ["lo"]


def _own_namespace():
    return str(os.stat("/proc/self/ns/net").st_ino)  # noqa: PTH116


def _flags(request, interface, flags=0):
    with socket.socket() as any_socket:
        return REQUEST.unpack(fcntl.ioctl(any_socket, request, REQUEST.pack(interface.encode(), flags)))[1]


if __name__ == "__main__":
    os.environ[OUTSIDE] = sys.argv[1]
    if sys.argv[1] == _own_namespace():
        sys.exit("still in the outer network namespace")
    _flags(SET_FLAGS, "lo", _flags(GET_FLAGS, "lo") | UP)
    os.execvp(sys.argv[2], sys.argv[2:])
