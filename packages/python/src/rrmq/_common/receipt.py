"""The result of a publish."""

import dataclasses
from collections.abc import Coroutine, Generator
from typing import Any, NoReturn, TypeVar

T = TypeVar("T")


@dataclasses.dataclass(frozen=True)
class Receipt:
    """Confirms that a majority of the nodes has stored a message."""

    id: str
    duplicate: bool
    replaced: bool = False
    """Whether the message has replaced a job that had not started. `duplicate` is then true as well."""
    dead_letter: str | None = None
    """The dead letter that has the message's `dedup_id`. `publish_many` has then skipped the message."""


class _Finished(Coroutine[Any, Any, T]):
    """The result of a finished publish, for a caller that may pass it to `asyncio.run` or await it."""

    def _unwrap(self) -> T:
        raise NotImplementedError

    def __await__(self) -> Generator[Any, None, T]:
        yield from ()
        return self._unwrap()

    def send(self, value: object) -> NoReturn:
        raise StopIteration(self._unwrap())

    def throw(self, error: Any, value: Any = None, traceback: object = None) -> NoReturn:
        raise value or error

    def close(self) -> None: ...


class AwaitableReceipt(Receipt, _Finished[Receipt]):
    def _unwrap(self) -> Receipt:
        return Receipt(**vars(self))


class AwaitableReceipts(list[Receipt], _Finished[list[Receipt]]):
    def _unwrap(self) -> list[Receipt]:
        return list(self)
