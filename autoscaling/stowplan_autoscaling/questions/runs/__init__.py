"""This package makes, measures and stores the runs of a question.

Executors, the measures of a finished run and the stored comparison belong here.
"""
