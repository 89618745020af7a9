"""The review of a change. `records.records_of` describes a pair of objects, both before and after they are loaded.

`manifests` pairs the objects that users wrote, and `loaded` those of two loaded simulations. Coverage, the judge and
the answers are views of the records.
"""
