"""This package is the HorizontalPodAutoscaler controller of Kubernetes v1.37.2.

Its objects, their admission and each rule of a sync, such as the tolerance or the stabilization window, belong here.
"""
