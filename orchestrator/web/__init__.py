"""The page that shows clusters as they move, served beside the metrics. It only reads."""

from orchestrator.web.auth import PageAccessGuard
from orchestrator.web.site import StatusWebSite

__all__ = ["PageAccessGuard", "StatusWebSite"]
