"""This package models load over time, and the CPU, memory, queues and latency that it causes in pods.

Shapes and recordings of arrivals belong here, and so do the models of services and of queue workers.
"""
