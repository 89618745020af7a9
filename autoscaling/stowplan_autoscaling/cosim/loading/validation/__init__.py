"""What an API server would refuse of one object."""
