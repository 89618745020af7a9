"""The CronJob controller (pkg/controller/cronjob of Kubernetes v1.37.2)."""

from .controller import CronJobController

__all__ = ["CronJobController"]
