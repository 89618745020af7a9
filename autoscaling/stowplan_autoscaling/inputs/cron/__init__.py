"""This package parses cron schedules as the Go library of Kubernetes does.

The syntax and the next time of a schedule belong here, and the CronJob controller is in `cluster`.
"""
