"""The plugin DynamicResources. The allocator and what it works on are in `stowplan_scheduler.devices`."""
