"""The words that every other folder uses: facts, goals, identifiers, settings."""
