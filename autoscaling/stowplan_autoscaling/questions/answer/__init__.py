"""Put a result into words: the headline, the cards and tables, and the next step. No verdict is decided here."""
