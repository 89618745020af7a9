"""Node pools and node groups, their instance types, and the settings of their autoscalers."""
