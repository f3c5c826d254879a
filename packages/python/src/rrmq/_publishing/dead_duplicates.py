"""Reports the messages that a node has skipped, because dead letters have their deduplication IDs."""

from collections.abc import Sequence

# This preference makes a node skip these messages instead of refusing their whole request.
SKIP_PREFERENCE = "dead-duplicates=skip"
IDS_SHOWN_MAX = 10


def describe_skipped(noun: str, dead_letters: Sequence[str]) -> str:
    """Names the dead letters. `noun` says what kind of message each of them has kept out."""
    count = len(dead_letters)
    ids = ", ".join(f'"{each}"' for each in dead_letters[:IDS_SHOWN_MAX])
    if count > IDS_SHOWN_MAX:
        ids += " and others"
    text = (
        f"A {noun} was not published, because the dead letter {ids} has the same deduplication ID."
        if count == 1
        else f"{count} {noun}s were not published, because the dead letters {ids} have the same "
        "deduplication IDs."
    )
    return f"{text} Redrive the dead letter, or delete it and publish again."
