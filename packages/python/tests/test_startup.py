import os
import subprocess
import sys

import pytest

PROGRAM = """
import sys
before = set(sys.modules)
import rrmq
from rrmq._platform.connector import find_proxy
from rrmq._platform.http import parse_address
find_proxy(parse_address("http://127.0.0.1:7001"))
print(sorted({"certifi", "urllib.request"} & (set(sys.modules) - before)))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="Other systems always look up their proxy settings.")
def test_a_client_without_tls_or_a_proxy_does_not_import_their_slow_modules() -> None:
    env = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    env["PYTHONPATH"] = os.pathsep.join(sys.path)
    assert subprocess.check_output([sys.executable, "-c", PROGRAM], env=env, text=True) == "[]\n"
