"""This package has the parts that all output is made of.

Blocks, sentences, amounts, durations and the names of settings belong here, and whole answers do not.
"""
