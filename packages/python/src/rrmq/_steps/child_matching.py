"""Compares the bodies of a repeated `call_many` with the children that its step has recorded."""

from .._messages.codec import encode
from .calls import Call
from .conflicts import StepConflict
from .fan_out import FanOut
from .journal import Journal, Step
from .outbox import Outbox, Update


def check_positional(call: Call, fan_out: FanOut) -> None:
    """Raises if a step without digests, which an earlier release has recorded, would get a set."""
    if fan_out.is_from_set:
        text = f'Step "{call.name}" knows its children only by position, so it cannot take a set.'
        raise StepConflict(text, "children")


def match_children(journal: Journal, outbox: Outbox, call: Call, fan_out: FanOut, step: Step) -> None:
    """Raises the conflict of a repeated call, or else prepares `fan_out` for the recorded order."""
    children, digests = step.fields["children"], fan_out.digests
    if children["total"] != fan_out.total:
        text = f'Step "{call.name}" was recorded with {children["total"]} children, not {fan_out.total}.'
        raise StepConflict(f"{text} Compute the list of children inside a step.", "children")
    has_unpublished = children["published"] < children["total"] and "closed" not in step.fields
    if children["topic"] != call.topic and has_unpublished:
        text = f'Step "{call.name}" has begun to publish its children to topic "{children["topic"]}".'
        raise StepConflict(text, "children")
    if (recorded := children.get("digests")) is None:
        return check_positional(call, fan_out)
    if recorded["ordered"] == digests.ordered:
        return
    if recorded["unordered"] == digests.digest_unordered():
        fan_out.is_reordered = True
        return
    key = {"name": call.name, "kind": "calls"}
    text = f'Step "{call.name}" was recorded with other bodies than the handler now passes.'
    conflict = StepConflict(
        text, "other-bodies", calls=[key], recorded=recorded["ordered"], given=digests.ordered
    )
    if all(each.read_result() != {"accepted": conflict.difference} for each in journal.conflicts.values()):
        raise conflict
    # Later runs then match the new bodies in any order.
    replacement = {**digests.describe(), "replace": True}
    plan = {"topic": children["topic"], "total": fan_out.total, "digests": replacement}
    outbox.add(Update(call, "mark", encode({**key, "children": plan})))
