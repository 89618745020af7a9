"""Scheduler extenders: HTTP services that filter nodes, score them, trim preemption candidates, or bind.

The core does no HTTP. It yields an `ExtenderCall` in an effect (`AskExtender`, or `Bind`); the caller posts
`call.body()` to `call.url` and hands back `call.outcome(status, body)`.

Follows pkg/scheduler/extender.go of Kubernetes v1.37.2.
"""

from .calls import EXTENDER, ExtenderCall, Verb, in_calling_order, interested_in

__all__ = ["EXTENDER", "ExtenderCall", "Verb", "in_calling_order", "interested_in"]
