"""One run of a Simulation resource, in a process of its own: `python -m stowplan_operator.simulations`.

It writes an ordinary Simulation directory and hands it to `compare`, as `stowplan plan` does. The operator starts it
(`handlers.simulations`) and imports only `messages`.
"""
