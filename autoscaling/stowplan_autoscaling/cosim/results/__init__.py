"""What a run leaves behind: rows and events for a sink while it runs, and a report at the end."""
