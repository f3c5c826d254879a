"""The result of a publish."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Receipt:
    """Confirms that a majority of the nodes has stored a message."""

    id: str
    duplicate: bool
    replaced: bool = False
    """Whether the message has replaced a job that had not started. `duplicate` is then true as well."""
