"""The pool controller against a simulated cluster with faults."""
