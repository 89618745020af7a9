"""Stowplan's custom resources: their models, what is wrong with one, and what a worker is told to run.

profile = read_profile(object)                  # from the API server or a file; ProfileError
document = compile_profile(profile)             # for KubeSchedulerConfiguration's profiles; ProfileError
problems = check_together(profiles)             # what profiles say about each other, by name
configuration = compile_group(profiles)         # the whole document for a group of workers
"""
