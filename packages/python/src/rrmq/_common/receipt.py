"""The result of a publish."""

import dataclasses
from collections.abc import Coroutine, Generator
from typing import Any, NoReturn


@dataclasses.dataclass(frozen=True)
class Receipt:
    """Confirms that a majority of the nodes has stored a message."""

    id: str
    duplicate: bool
    replaced: bool = False
    """Whether the message has replaced a job that had not started. `duplicate` is then true as well."""


class AwaitableReceipt(Receipt, Coroutine[Any, Any, Receipt]):
    """The receipt of a finished publish, for a caller that may pass it to `asyncio.run` or await it."""

    def __await__(self) -> Generator[Any, None, Receipt]:
        yield from ()
        return Receipt(**vars(self))

    def send(self, value: object) -> NoReturn:
        raise StopIteration(Receipt(**vars(self)))

    def throw(self, error: Any, value: Any = None, traceback: object = None) -> NoReturn:
        raise value or error

    def close(self) -> None: ...
