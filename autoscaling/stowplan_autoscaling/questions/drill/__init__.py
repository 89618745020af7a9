"""This package rehearses faults on a Simulation, for `stowplan drill`.

Each drill's candidate, the judgement of its run and the trial of its fixes belong here.
"""
