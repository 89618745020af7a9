"""This package is KEDA, which adds activation, a cooldown and external metrics to an HPA.

ScaledObjects, their scalers and the loop that polls them belong here.
"""
