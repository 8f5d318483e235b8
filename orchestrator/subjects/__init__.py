"""One folder for each subject, with its keys, commands, probes and scripts."""
