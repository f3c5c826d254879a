"""What schedules and child jobs need from a task."""

from collections.abc import Mapping, Sequence
from typing import Any, Generic, ParamSpec

from typing_extensions import Self, Unpack

from .._messages.codec import ChildOptions, Message
from .._transport.transport import Transport
from .producer import BaseTopic

P = ParamSpec("P")


class TaskRef(Generic[P]):
    _topic: BaseTopic[Any, Any]

    def using(self, **options: Unpack[ChildOptions]) -> Self:
        raise NotImplementedError

    def _to_call(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Any]:
        """Checks the arguments, and returns the message that `enqueue` would publish."""
        raise NotImplementedError

    def _to_child(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message[Any]:
        raise NotImplementedError

    async def _create_topic(self, sender: Transport) -> None:
        raise NotImplementedError
