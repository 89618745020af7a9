"""This package runs Simulation resources, and the simulations that gate the rollout of a SchedulerProfile.

Starting those runs, their status and their reports belong here, and `runner` is the process of one run.
"""
