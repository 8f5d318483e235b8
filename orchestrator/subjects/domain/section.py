"""The section [domain] of cluster.toml. `validate.py` checks it."""

from __future__ import annotations

from attrs import frozen

OTHER_IDS = "900000-999999"
"""For Windows' built-in groups and for trusted domains. winbind gives them out, and keeps its list for both nodes."""


@frozen
class DomainSection:
    """[domain]: The [Active Directory](../guide/users.md#active-directory) whose users may use the shares, after
    `orchestrate domain join`."""

    realm: str = ""
    """The domain, such as `ad.example.com`. Empty: none. Values: DNS name."""
    ids: str = "1000000-9999999"
    """The numbers of its users and groups: the first number plus the account's RID. Files store them, so they cannot
    change after the join. Values: `"FIRST-LAST"`."""
