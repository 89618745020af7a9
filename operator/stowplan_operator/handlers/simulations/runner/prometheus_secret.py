"""Read the Prometheus options of `plan` from the keys of a mounted Secret. No error quotes a value."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.encoding import read_credential
from stowplan_autoscaling.inputs.spec.values import parse_duration

from .messages import PROMETHEUS_UNAVAILABLE, RunError

if TYPE_CHECKING:
    from stowplan_operator.sources.prometheus import Endpoint

KEYS: Final = ("token", "username", "password", "headers", "ca.crt", "tls.crt", "tls.key", "sigv4-region", "timeout")
_NAME: Final = "the Secret of the chart's simulations.live.prometheusSecret (--simulation-prometheus-secret)"


def read_secret(folder: str) -> dict[str, str]:
    """Return the known keys of the Secret that is mounted in a folder. Raises RunError."""
    secret = {}
    for key in KEYS:
        try:
            secret[key] = read_credential(Path(folder, key), key)
        except InputError as error:
            raise _unusable(str(error)) from None
        except FileNotFoundError:
            continue
        except OSError as error:
            raise _unusable(f"{key} cannot be read: {error.strerror}") from None
    if not secret:
        raise _unusable(f"is not in the operator's namespace, or has none of the keys {', '.join(KEYS)}")
    return secret


def endpoint_of(url: str, secret: Mapping[str, str], folder: Path) -> Endpoint:
    """Return a server with a Secret's credentials. The files for TLS are written into `folder`. Raises RunError."""
    from stowplan_operator.sources.prometheus import Credentials, SettingsError, direct_endpoint

    def written(key: str) -> str:
        if not secret.get(key):
            return ""
        path = folder / key
        path.touch(mode=0o600)
        path.write_text(f"{secret[key]}\n", encoding="utf-8")
        return str(path)

    headers = [line.partition(":") for line in secret.get("headers", "").splitlines() if line.strip()]
    if not all(colon for _, colon, _ in headers):
        raise _unusable("each line of headers must look like 'X-Scope-OrgID: tenant'")
    credentials = Credentials(
        token=secret.get("token", ""),
        user=secret.get("username", ""),
        password=secret.get("password", ""),
        sigv4_region=secret.get("sigv4-region", ""),
        headers={name.strip(): value.strip() for name, _, value in headers},
        ca=written("ca.crt"),
        certificate=written("tls.crt"),
        key=written("tls.key"),
    )
    try:
        return direct_endpoint(url, credentials)
    except SettingsError as error:
        raise _unusable(error.problem.replace(f"{folder}/", "")) from None


def timeout_of(secret: Mapping[str, str]) -> float | None:
    """Return the seconds that one query may take, if the Secret says. Raises RunError."""
    if "timeout" not in secret:
        return None
    try:
        seconds = parse_duration(secret["timeout"]) / 1e9
    except ValueError:
        seconds = 0.0
    if seconds <= 0:
        raise _unusable("timeout must be a duration such as 2m")
    return seconds


def _unusable(problem: str) -> RunError:
    return RunError(PROMETHEUS_UNAVAILABLE, f"{_NAME}: {problem}")
