"""Repeats a child's setup, such as `django.setup()`, in the processes of a handler's process pool.

With the start methods "forkserver" and "spawn", those processes inherit no modules. They import only the
main module again, under the name `__mp_main__`, before they load the function that they must run.
Python warns if that module is already loaded by then, so neither `rrmq` nor this package may import it.
"""

import os
import sys
from pkgutil import resolve_name

_VARIABLE = "RRMQ_WORKER_SETUP"


def repeat_in_pools(setup: str) -> None:
    """Registers this module as the main module, which a process that runs `python -c` does not have."""
    os.environ[_VARIABLE] = setup
    sys.modules["__main__"].__spec__ = __spec__


if __name__ == "__mp_main__" and _VARIABLE in os.environ:
    resolve_name(os.environ[_VARIABLE])()
