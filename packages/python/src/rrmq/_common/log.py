"""The logger of the SDK. Applications configure it by its name."""

import logging

log = logging.getLogger("rrmq")
