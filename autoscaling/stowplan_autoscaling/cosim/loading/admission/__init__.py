"""What kubectl, the API server and webhooks do to the objects of a candidate."""
