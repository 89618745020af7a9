"""Drive a question: decide what to run next, and have the runs judged and worded."""
