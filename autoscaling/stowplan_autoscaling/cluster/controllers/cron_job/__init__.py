"""The CronJob controller (pkg/controller/cronjob of Kubernetes v1.37.2)."""

from stowplan_autoscaling.inputs.cron.schedule import Schedule, parse_schedule

from .controller import CronJobController

__all__ = ["CronJobController", "Schedule", "parse_schedule"]
