"""KubeSchedulerConfiguration v1: decoding, defaults, validation and the profiles that come out of it.

Entry points: `load_configuration` for data, `load_configuration_text` for JSON or YAML text, `effective_profiles` for
the plugins of each profile in running order.
"""

from __future__ import annotations

from collections.abc import Mapping

from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

from .decode import RawArgs, decode_configuration, decode_text
from .defaults import apply_defaults, default_configuration
from .errors import ConfigurationError
from .plugin_args import NodeAffinityArgs, PodTopologySpreadArgs
from .profiles import BUNDLED, REGISTRY, EffectiveProfile, PluginTraits, effective_profiles
from .types import (
    DEFAULT_EXTENDER_TIMEOUT,
    Extender,
    ExtenderTLSConfig,
    KubeSchedulerConfiguration,
    KubeSchedulerProfile,
    LeaderElectionConfiguration,
)
from .validation import validate_configuration

__all__ = [
    "BUNDLED",
    "DEFAULT_EXTENDER_TIMEOUT",
    "REGISTRY",
    "ConfigurationError",
    "EffectiveProfile",
    "Extender",
    "ExtenderTLSConfig",
    "KubeSchedulerConfiguration",
    "KubeSchedulerProfile",
    "LeaderElectionConfiguration",
    "NodeAffinityArgs",
    "PluginTraits",
    "PodTopologySpreadArgs",
    "RawArgs",
    "default_configuration",
    "effective_profiles",
    "load_configuration",
    "load_configuration_text",
]


def load_configuration(
    data: Mapping[str, object] | None,
    *,
    extra_plugins: Mapping[str, PluginTraits] | None = None,
    kubernetes: KubernetesVersion = DEFAULT_VERSION,
) -> KubeSchedulerConfiguration:
    """The configuration of a mapping as it comes from JSON or YAML; None stands for the default configuration.

    It is decoded strictly, defaulted, validated, and its profiles are tried out. Raises ConfigurationError.
    """
    config = default_configuration() if data is None else apply_defaults(decode_configuration(data))
    return _checked(config, extra_plugins, kubernetes)


def load_configuration_text(
    text: str,
    source: str = "",
    *,
    extra_plugins: Mapping[str, PluginTraits] | None = None,
    kubernetes: KubernetesVersion = DEFAULT_VERSION,
) -> KubeSchedulerConfiguration:
    """The configuration of a JSON or YAML text, repeated fields refused. `source` names the text in `str()` of errors.

    Raises ConfigurationError, for texts that expand without limit or refer to themselves as well.
    """
    config = apply_defaults(decode_text(text, source))
    try:
        return _checked(config, extra_plugins, kubernetes)
    except ConfigurationError as error:
        raise ConfigurationError(error.errors, error.stage, source, error.advice) from None


def _checked(
    config: KubeSchedulerConfiguration, extra_plugins: Mapping[str, PluginTraits] | None, kubernetes: KubernetesVersion
) -> KubeSchedulerConfiguration:
    config = config.model_copy(update={"kubernetes": kubernetes})
    errors = validate_configuration(config)
    if errors:
        raise ConfigurationError(errors, "validate")
    effective_profiles(config, extra_plugins)
    return config
