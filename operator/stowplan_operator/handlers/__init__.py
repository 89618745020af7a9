"""The operator: from SchedulerProfiles to running workers, and from what the workers say to status.

`reconcile` is the pure middle: it takes what is there and says what should be. Around it are shells: the kopf
handlers (`kopf_handlers`) in a thread of their own (`kopf_thread`), the runtimes of workers (`children`,
`deployments`), the writer of what should be (`writing`), and the process that holds them together
(`operator_process`). docs/contributing/architecture/operator.md has the rules.
"""
