"""This package says what machines cost.

Price books with their commitments, catalogs of instance types and the built-in rates belong here.
"""
