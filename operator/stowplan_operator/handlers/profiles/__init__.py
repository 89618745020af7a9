"""This package chooses the spec of each SchedulerProfile that runs, and builds its status.

The last good specs and the conditions of a profile belong here.
"""
