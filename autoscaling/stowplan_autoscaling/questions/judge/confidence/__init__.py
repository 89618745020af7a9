"""Say how far a verdict can be trusted: backtests, coverage and assumptions."""
