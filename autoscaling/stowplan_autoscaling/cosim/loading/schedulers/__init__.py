"""Which scheduler takes which pods."""
