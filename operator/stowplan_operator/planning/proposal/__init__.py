"""Read a proposed change: -f, --base, --set and --patch."""
