"""A file that was made and deleted between two versions comes back, on a pair as `init` makes it."""

from __future__ import annotations

import pytest

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
