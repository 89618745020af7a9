"""This package puts a result into words, and decides no verdict.

The headline, the cards, the tables and the next step belong here.
"""
