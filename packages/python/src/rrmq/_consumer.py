"""An alias through which tests/rules_worker.py sets `EXTEND_SECONDS_MAX` in this and earlier releases."""

import sys

from ._consuming import leases

EXTEND_SECONDS_MAX: float
sys.modules[__name__] = leases
