"""Asks a UPS through NUT, stops the pair before the battery is empty, and lets it serve again."""
