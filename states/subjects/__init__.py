"""One folder for each subject, with its facts, tables, rules and problems."""
