"""This package describes a change as one record for each field that differs.

The pairing of objects, as users wrote them and as they are loaded, belongs here, and later stages only read the
records.
"""
