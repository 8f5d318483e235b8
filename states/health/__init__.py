"""What people are told before they ask: hazards, the order of a boot, the way to a newer stack."""
