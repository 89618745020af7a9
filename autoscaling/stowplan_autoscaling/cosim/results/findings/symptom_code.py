"""The codes of what a snapshot shows as broken, apart from their causes, whose edits import much of the engine."""

from typing import Final

SYMPTOM: Final = "broken-in-snapshot"
TARGET_MISSING: Final = "hpa-target-missing"
SYMPTOM_CODES: Final = (SYMPTOM, TARGET_MISSING)
