"""The causes of findings by subject. Each has one clause and one fix, whichever check, run or drill finds it."""
