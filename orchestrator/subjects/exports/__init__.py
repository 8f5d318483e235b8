"""The folders of the exports, and the change of an export while the server runs. No other layer waits for it."""
