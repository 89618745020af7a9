"""This package answers what users ask of a cluster: plan, tune, drill and place.

Each question belongs here, with the stages that they share: fitting, diff, runs, judge, answer, report and patches.
"""
