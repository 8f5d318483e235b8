"""The section [quota] of cluster.toml."""

from __future__ import annotations

from attrs import Factory, frozen

NO_LIMIT = "none"


@frozen
class QuotaSection:
    """[quota]: How much [each user](../guide/quotas.md) may store on the file system of the shares. Files in a share
    with a `quota` count only for that share."""

    each_user: str = NO_LIMIT
    """The limit of each user that `users` does not name. Values: a size such as `"20G"`, or `"none"`."""
    users: dict[str, str] = Factory(dict)
    """The limits of single users. Values: table: name to a size or `"none"`."""
