"""The traits of codes and causes. Ask a finding for a trait, and never compare its code or cause with a list."""

from __future__ import annotations

from enum import Flag, auto


class Trait(Flag):
    """A fact about a symptom or a cause. A finding has the traits of both its code and its cause."""

    NONE = 0

    # ---- how bad it is ----
    HARM = auto()
    """It is harm, even if its cost has no figure."""
    BROKEN = auto()
    """Something does not work today."""
    EXPLAINS_HARM = auto()
    """It is no harm itself, but can be the cause of a change's harm."""
    COMMON = auto()
    """Most clusters with an autoscaler have it and work, so it makes no headline."""
    HARMLESS = auto()
    """A drill reports it, and needs no fix for it."""
    NORMAL_FOR_PLACEHOLDERS = auto()
    """Placeholder pods exist to be preempted, so it is no finding about them."""
    RISK = auto()
    """It hurts nobody today, and says nothing new about a workload that is broken."""
    RISK_OF_LOSS = auto()
    """It would matter only after the loss of a node or a zone."""
    RECORDED = auto()
    """The history of the real cluster shows it."""
    ENDED = auto()
    """It is over, so it follows whatever is broken now, and is never the cause of that."""
    OF_ONE_MOMENT = auto()
    """It describes where pods are, or a setting. For today, only the survey of the snapshot may find it."""
    CONCLUSIVE = auto()
    """The snapshot shows the cause itself, so a run's finding of the same fault does not replace it."""
    SENDS_TO_EVENTS = auto()
    """Its next step is to read Events, which is needless if the finding quotes them."""

    # ---- what is missing ----
    LACKS_NODE = auto()
    """Pods find no node."""
    WAITED = auto()
    """Pods waited for a node, although the cluster has nodes that suit them."""
    REFUSED = auto()
    """Pods are not created."""
    NOT_READY = auto()
    """Pods exist and do not become ready."""
    LACKS_MEMORY = auto()
    """Pods were ended for lack of memory."""
    OVERLOAD = auto()
    """The ready pods were too few or too small for their load."""
    NOT_SCALING = auto()
    """An autoscaler does not act."""
    SLOWS_SCALE_UP = auto()
    """A rule of an HPA delays the replicas that its metric asks for."""
    AUTOSCALER_IDLE = auto()
    """The real node autoscaler does not do what it does in a run, so no edit that needs it is a fix."""
    LIMITS_GROWTH = auto()
    """More load runs into it."""
    KNOCK_ON = auto()
    """It follows from another limit, where there is one."""
    STOPS_UPGRADE = auto()

    # ---- how a pod was lost ----
    CHURN = auto()
    """Whether it happens within some minutes is chance."""
    BY_CHANCE = auto()
    """It hits whichever pods happen to be on a node."""
    PLANNED = auto()
    """It is an eviction or a rollout that the workload's settings allow."""
    AUTOSCALER_EVICTION = auto()
    """The node autoscaler chose to remove the node."""
    CRASH = auto()
    """The pod fails without any fault of its node."""

    # ---- why a drill's replicas stay away ----
    LAG = auto()
    """A slower rise of the load may avoid it."""
    OWN_DESIGN = auto()
    """The workload's own design keeps a replica from running elsewhere."""
    LACKS_CAPACITY = auto()
    NEEDS_MORE_NODES = auto()
    """Another node like the present ones would end it."""
    NEEDS_ANY_NODE = auto()
    """Nothing is known but that no node takes the pod."""
    HAS_RULE = auto()
    """A rule of the pod may be behind it, and the fix of that rule comes first."""
    FIXED_ON_NODES = auto()
    """Its fix changes nodes or pools, and not the workloads."""
    UNTIL_EVICTED = auto()
    """It ends when the pods on the lost nodes are evicted."""

    # ---- what kind of rule it is ----
    LABEL_RULE = auto()
    """The pod selects labels that no node has."""
    POD_RULE = auto()
    """It is about where other pods run."""
    KEEPS_APART = auto()
    """It is a preference for replicas on different nodes."""
    POOL_RULE = auto()
    """Only the node autoscaler has this rule, and the scheduler would accept its new node."""
    HOLDS_ON_NEW_NODES = auto()
    """It can keep a pod off a new node as well, whatever the pools' limits are."""
    LEFT_BEHIND = auto()
    """A node that the user already pays for would take the pod."""
    OF_ANOTHER = auto()
    """The object to edit is the evidence `by`, and not the one that suffers."""
    GRADUAL = auto()
    """A higher limit can save money, although the nodes then reach that limit too."""
    TIMER = auto()
    """It ends by itself if nothing changes."""
    UNTIL_EMPTY = auto()
    """It keeps a node only while pods run there."""
    FOLLOWS_METRIC = auto()
    """The replicas follow the metric as closely as an HPA can."""
