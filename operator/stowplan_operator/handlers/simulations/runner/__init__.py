"""This package runs a Simulation resource in its own process, which begins in `__main__.py`.

It hands a question to the driver that `stowplan plan` uses. The operator starts it
(`handlers.simulations`) and imports only `messages`.
"""
