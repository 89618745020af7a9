"""Mask the credentials of scheduler plugins and extenders. A third party's plugin has no list of allowed fields."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from typing import Any, Final

from stowplan_autoscaling.inputs.leaves import Leaf, Object, changed_leaves

from .kept_fields import SECRET_NAME, without_credentials

MASK: Final = "(masked)"
"""This text stands for a credential. No run uses a profile whose args have it."""

_HARMLESS_KEY: Final = re.compile(
    r"(?i:.*(topology|label|annotation|taint)[_-]?key)"
    r"|.*(File|Path|Name|Ref|Timeout|Interval|[_-](file|path|name|ref|timeout|interval))"
)
_CERTAIN_KEY: Final = re.compile(
    r"(?<!Per)(?<![_-]per[_-])"
    r"(?i:password|passwd|passphrase|secret|token|credentials?|authorization|dsn|(api|access|secret|private)[_-]?key)$"
)
"""Such a key holds a credential. Other masked keys, such as rackKey or maxConnections, may hold a setting."""
_AFTER_SCHEME: Final = re.compile(r"(?<=://)\S+")
_URL_USER: Final = re.compile(r"(?<=://)[^\s?]*@")
_OF_CLIENT: Final = frozenset({"certData", "keyData"})
"""These fields of an extender's tlsConfig hold its client certificate."""


def masked_args(args: Any) -> Any:
    """Return the args of plugins with MASK in place of each credential."""
    return _masked(args, ("args",), {})


def masked_profile(profile: Object) -> Object:
    """Return a profile of kube-scheduler, or the spec of a SchedulerProfile, with its plugins' args masked."""
    if not profile.get("pluginConfig"):
        return profile
    return {**profile, "pluginConfig": masked_args(profile["pluginConfig"])}


def masked_configuration(configuration: Object) -> Object:
    """Return a KubeSchedulerConfiguration with its profiles' args masked, and without its extenders' credentials."""
    if isinstance(extenders := configuration.get("extenders"), list):
        configuration = {**configuration, "extenders": list(map(_extender_without_credentials, extenders))}
    if not configuration.get("profiles"):
        return configuration
    return {**configuration, "profiles": [masked_profile(profile) for profile in configuration["profiles"]]}


def _extender_without_credentials(extender: Any) -> Any:
    """Return an extender that still loads, and so has no mask. Malformed parts stay for the loader to refuse."""
    if not isinstance(extender, dict):
        return extender
    result = dict(extender)
    if isinstance(url := extender.get("urlPrefix"), str):
        result["urlPrefix"] = without_credentials(url)
    if isinstance(tls := extender.get("tlsConfig"), dict):
        result["tlsConfig"] = {name: value for name, value in tls.items() if name not in _OF_CLIENT}
    return result


def masked_fields(profile: Object) -> list[str]:
    """Return the paths of a profile's args that have been masked."""
    return [leaf.shown for leaf in changed_leaves(None, profile) if MASK in str(leaf.new)]


def hidden_changes(old: Object, new: Object) -> list[str]:
    """Return the paths of the args that differ between two profiles only under the mask, and may be settings."""
    return [
        leaf.shown
        for leaf in changed_leaves(old, new)
        if leaf.is_replaced
        and masked_value(leaf.old, leaf) == masked_value(leaf.new, leaf)
        and not _is_certain(leaf.keys, leaf.holders[-1])
        and _URL_USER.sub("", str(leaf.old)) != _URL_USER.sub("", str(leaf.new))
    ]


def masked_quotes(message: str, args: Any) -> str:
    """Return a plugin's message, in which each credential that it quotes whole from these args is masked."""
    masks: dict[str, str] = {}
    for leaf in changed_leaves({"args": args}, {"args": masked_args(args)}):
        given, masked = (leaf.old, leaf.new) if isinstance(leaf.old, list) else ([leaf.old], [leaf.new])
        masks.update(zip(map(str, given), map(str, masked), strict=True))
    # A URL goes before the token that it contains.
    for credential in sorted(masks, key=len, reverse=True):
        message = message.replace(credential, masks[credential])
    return message


def masked_value(value: Any, leaf: Leaf) -> Any:
    """Return the old or new value of a changed field, masked if it is a plugin's or an extender's credential."""
    if "extenders" in leaf.keys and value and leaf.keys[-1] in _OF_CLIENT:
        return MASK
    if "pluginConfig" not in leaf.keys and leaf.keys[-1:] != ("urlPrefix",):
        return value
    return _masked(value, leaf.keys, leaf.holders[-1] if leaf.holders else {})


def _masked(value: Any, keys: tuple[str, ...], holder: Object) -> Any:
    """Return a value with MASK for each credential. `keys` is its path, and `holder` the mapping that has it."""
    if isinstance(value, dict):
        return {key: _masked(inner, (*keys, str(key)), value) for key, inner in value.items()}
    if isinstance(value, list):
        return [_masked(item, keys, holder) for item in value]
    if type(value) in {int, float} and _is_certain(keys, holder):
        return MASK
    if not isinstance(value, str) or not value:
        return value
    if _is_credential(keys, holder):
        return MASK
    if value.startswith("{"):
        # A loaded configuration has the args of a third party's plugin as JSON.
        with suppress(ValueError, RecursionError):
            parsed = json.loads(value)
            masked = _masked(parsed, keys, holder)
            return value if masked == parsed else json.dumps(masked)
    return _AFTER_SCHEME.sub(_masked_url, value)


def _is_credential(keys: tuple[str, ...], holder: Object) -> bool:
    """Return whether the text at a path is a credential. The innermost key that tells anything decides."""
    if keys[-1] == "key" and ("operator" in holder or "effect" in holder or keys[-2].endswith("Ref")):
        # This is the key of a label in a selector, of a taint, or of an entry in a Secret.
        return False
    if keys[-1] == "value" and _is_secret_name(str(holder.get("name"))):
        return True
    for key in reversed(keys):
        if _HARMLESS_KEY.fullmatch(key):
            return False
        if _is_secret_name(key):
            return True
    return False


def _is_certain(keys: tuple[str, ...], holder: Object) -> bool:
    """Return whether the value at a path can be nothing but a credential."""
    name = str(holder.get("name")) if keys[-1] == "value" else keys[-1]
    return _CERTAIN_KEY.search(name) is not None


def _is_secret_name(name: str) -> bool:
    return SECRET_NAME.search(name) is not None or "passphrase" in name.lower()


def _masked_url(found: re.Match[str]) -> str:
    """Return what follows a URL's scheme, with its user and its query masked."""
    address, has_query, query = found[0].partition("?")
    if "@" in query:
        # The question mark may be part of a password.
        return MASK
    _, has_user, location = address.rpartition("@")
    return (f"{MASK}@" if has_user else "") + location + (f"?{MASK}" if has_query else "")
