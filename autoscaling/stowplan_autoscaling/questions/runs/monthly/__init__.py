"""Price a month at the rate after a change, apart from the one-off transition that leads there."""
