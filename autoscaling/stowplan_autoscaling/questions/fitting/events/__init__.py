"""The Events and status messages of a real cluster: which of them a snapshot keeps, and what they are about."""
