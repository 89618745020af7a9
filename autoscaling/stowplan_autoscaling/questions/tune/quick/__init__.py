"""Advice without a run of the whole cluster, for `stowplan tune --quick`."""
