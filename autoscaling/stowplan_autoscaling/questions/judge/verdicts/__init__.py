"""The rules of harm for runs: `statistics` weighs a difference, `judge` classes it, and `ranking` gives a status."""
