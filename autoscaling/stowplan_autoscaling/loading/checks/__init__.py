"""Checks of a Simulation that need more than its models: references, objects, pools and prices."""
