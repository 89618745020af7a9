"""The questions (plan, tune, drill, place) and their stages: fitting, diff, runs, judge, answer, report."""
