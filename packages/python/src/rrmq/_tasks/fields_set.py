"""Preserves which fields of a Pydantic model were set, as `model_dump(exclude_unset=True)` needs.

The body has every field, because a default may differ in the worker. Validation then marks them all as set,
so a call also carries corrections, such as `{"0.lines": [["-note", "-price"], [3, 1]]}`. For the models at
one path of an argument, these list the changes, and then a bit mask per model that selects among them.
"""

import base64
import json
import zlib
from collections import defaultdict
from typing import Any

from .._common.json import Json
from .._common.models import get_fields, walk_models
from .mismatches import ShapeMismatch

# Larger corrections are compressed, so that those of thousands of models fit into an attribute.
READABLE_BYTES_MAX = 1024


def _group_models(argument: int | str, value: object) -> dict[str, list[Any]]:
    groups = defaultdict(list)
    for path, model in walk_models(value, str(argument)):
        groups[path].append(model)
    return groups


def _list_changes(sent: Any, restored: Any) -> set[str]:
    wanted = sent.model_fields_set
    return {f"{'+' if name in wanted else '-'}{name}" for name in wanted ^ restored.model_fields_set}


def find_corrections(argument: int | str, sent: object, restored: object) -> Json:
    """Compares an argument with its restored copy."""
    corrections: Json = {}
    if not (originals := _group_models(argument, sent)):
        return corrections
    copies = _group_models(argument, restored)
    for path, models in originals.items():
        if len(models) != len(copies[path]):
            continue  # The type arguments of a generic model have turned dictionaries into models.
        by_model = list(map(_list_changes, models, copies[path]))
        if changes := sorted(set().union(*by_model)):
            masks = [sum(1 << changes.index(each) for each in own) for own in by_model]
            corrections[path] = [changes, masks[:1] if len(set(masks)) == 1 else masks]
    return corrections


def apply_corrections(argument: int | str, restored: object, corrections: Json) -> None:
    for path, models in _group_models(argument, restored).items():
        changes, masks = corrections.get(path, ([], [0]))
        if len(masks) not in (1, len(models)):
            raise ShapeMismatch(f"The argument {path} has {len(models)} of the call's {len(masks)} models")
        for model, mask in zip(models, masks * len(models) if len(masks) == 1 else masks, strict=True):
            for change in (each for bit, each in enumerate(changes) if mask >> bit & 1):
                if change[0] == "-":
                    model.model_fields_set.discard(change[1:])
                elif change[1:] in (get_fields(model) or {}):
                    model.model_fields_set.add(change[1:])


def pack_corrections(corrections: Json) -> Json | str:
    data = json.dumps(corrections, separators=(",", ":")).encode()
    return corrections if len(data) <= READABLE_BYTES_MAX else base64.b64encode(zlib.compress(data)).decode()


def unpack_corrections(packed: Json | str) -> Json:
    return packed if isinstance(packed, dict) else dict(json.loads(zlib.decompress(base64.b64decode(packed))))
