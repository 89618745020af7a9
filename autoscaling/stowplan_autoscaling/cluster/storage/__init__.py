"""Storage in the virtual cluster: claims, the volumes behind them, attachments, and the limits of nodes.

These controllers exist only in a run that has storage objects. They hear of writes at once and have no request limit.
"""

from .attach_limits import AttachLimits
from .attachments import AttachDetachController
from .binding import VolumeController, write_bindings
from .claim_lives import ClaimLives

__all__ = ["AttachDetachController", "AttachLimits", "ClaimLives", "VolumeController", "write_bindings"]
