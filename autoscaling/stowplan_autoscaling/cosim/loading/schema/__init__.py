"""The tables of kinds and fields: what is read, simulated, stored and shown."""
