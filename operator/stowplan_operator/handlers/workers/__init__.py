"""Run the groups of workers, as child processes or as Deployments."""
