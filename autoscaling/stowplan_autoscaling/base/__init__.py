"""The virtual clock, named random streams, and the parts of all output."""
