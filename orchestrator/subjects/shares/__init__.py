"""The folders of the shares, and the change of a share while smbd runs. No other layer waits for this one."""
