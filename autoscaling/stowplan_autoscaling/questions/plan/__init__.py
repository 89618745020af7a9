"""This package compares candidates with a baseline, for `stowplan plan` and `stowplan compare`.

The choice of what to run next belongs here, such as a small run, the usual peak or the trial of a fix.
"""
