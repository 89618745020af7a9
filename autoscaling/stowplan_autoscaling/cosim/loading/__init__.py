"""This package reads a Simulation and the files that it names, beginning with `load.load_simulation`.

Whatever checks or prepares the objects before a run belongs here, as do simple queries of what was loaded.
"""
