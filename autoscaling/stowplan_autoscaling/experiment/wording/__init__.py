"""Put a comparison into words. `answer` builds what the commands print."""
