"""Turns recorded history into a Simulation: demand, start-up times, prices and the state at the start. No network."""
