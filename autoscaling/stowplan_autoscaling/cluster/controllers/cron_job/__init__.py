"""The CronJob controller (pkg/controller/cronjob of Kubernetes v1.37.2)."""

from .controller import CronJobController
from .schedule import Schedule, parse_schedule

__all__ = ["CronJobController", "Schedule", "parse_schedule"]
