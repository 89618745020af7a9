"""This package makes the decisions of Karpenter.

Its rules for provisioning, consolidation and drift belong here, while `supply.loops` carries them out.

    engine = Engine(options)                                     # what all rounds share
    catalogue = Catalogue(pools, tables, daemon_pods, options, engine.axis)
    state = ClusterState(engine.shapes)                          # fed with nodes, claims and pods as they change
    results = schedule(engine, catalogue, state, now)            # one provisioning round
    controller.advance(Scene(engine, catalogue, state), now)     # the disruption loop, see `disruption`

Everything is a function of what it is given, in virtual time. Follows Karpenter core v1.15.2, and `releases` has what
other releases do differently. docs/contributing/architecture/supply.md says what is left out and where an order is
declared that upstream leaves to chance.
"""
