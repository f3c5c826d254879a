"""The direction of the imports inside the package, including those of types and those inside functions."""

import ast
import re
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

from cluster import ROOT

SOURCE = ROOT / "packages/python/src"

# The folders and top-level modules of the package, from the lowest layer to the highest.
LAYERS = [
    "_platform",
    "_common",
    "_errors",
    "_transport",
    "_messages",
    "_publishing",
    "_waiting",
    "_admin",
    "_handlers",
    "_output",
    "_steps",
    "_consuming",
    "_tasks",
    "_sync",
    "_async",
    "__init__",
    "_command",
    "__main__",
    "testing",
    "sentry",
    "django",
    "pydantic_ai",
]

FILES = {
    ".".join(path.relative_to(SOURCE).with_suffix("").parts).removesuffix(".__init__"): path
    for path in (SOURCE / "rrmq").rglob("*.py")
}


def list_imports(path: Path) -> Iterator[str]:
    package = ".".join(path.relative_to(SOURCE).parent.parts)
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (each.name for each in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = resolve_name("." * node.level + (node.module or ""), package)
            for each in node.names:
                yield f"{module}.{each.name}" if f"{module}.{each.name}" in FILES else module


IMPORTS = {module: FILES.keys() & set(list_imports(path)) for module, path in FILES.items()}


def find_layer(module: str) -> str:
    return f"{module}.__init__".split(".")[1]


def test_each_module_imports_only_from_its_own_layer_and_the_layers_below() -> None:
    assert set(map(find_layer, FILES)) == set(LAYERS)
    upward = [
        (module, other)
        for module, others in IMPORTS.items()
        for other in others
        if LAYERS.index(find_layer(other)) > LAYERS.index(find_layer(module))
    ]
    assert upward == []


def test_there_are_no_import_cycles() -> None:
    # The sorter raises an error that lists the modules of a cycle.
    assert set(TopologicalSorter(IMPORTS).static_order()) == set(FILES)


def test_the_agent_adapter_uses_only_public_names() -> None:
    adapter = {module for module in FILES if find_layer(module) == "pydantic_ai"}
    assert set().union(*(IMPORTS[module] for module in adapter)) - adapter == {"rrmq"}
    nodes = [node for module in adapter for node in ast.walk(ast.parse(FILES[module].read_text()))]
    uses = [ast.unparse(node) for node in nodes if isinstance(node, ast.Attribute)]
    assert [use for use in uses if re.search(r"(?<!^self)\._[a-z]", use)] == []
