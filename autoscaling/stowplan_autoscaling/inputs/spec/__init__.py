"""The models of the kinds Simulation and NodePool. Imports nothing, so that one model can be used alone."""
