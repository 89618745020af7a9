"""Cron schedules, parsed as the Go library of Kubernetes parses them."""
