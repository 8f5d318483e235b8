"""Predicts what DRBD will decide when two sides connect, from the facts of both sides. Pure.

If a fact that matters is missing, the answer is UNKNOWN, and never a guess.
"""

from __future__ import annotations

from states.handshake.inputs_and_verdicts import (
    CONNECTING_VERDICTS,
    ConnectRefusalReason,
    HandshakeDrbdVersion,
    HandshakePrediction,
    HandshakeSettings,
    HandshakeSide,
    HandshakeVerdict,
    RrConflictPolicy,
    first_incompatible_setting,
    loses_no_writes,
)
from states.handshake.predict import predict

__all__ = [
    "CONNECTING_VERDICTS",
    "ConnectRefusalReason",
    "HandshakeDrbdVersion",
    "HandshakePrediction",
    "HandshakeSettings",
    "HandshakeSide",
    "HandshakeVerdict",
    "RrConflictPolicy",
    "first_incompatible_setting",
    "loses_no_writes",
    "predict",
]
