"""This package has the records of a results directory, and writes those of a run.

Rows, events, the report of a run, and the codes and sentences of findings belong here.
"""
