"""Choose the specification of each SchedulerProfile that runs, and build its status."""
