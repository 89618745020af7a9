"""What all output is made of: blocks, sentences, durations and the names of settings."""
