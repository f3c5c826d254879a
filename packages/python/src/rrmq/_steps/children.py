"""Turns the arguments of `job.call` and `job.call_many` into the messages of their children."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from .._common.call_shapes import NO_BODY, refuse_extra
from .._common.contract import BODY_BYTES_MAX, CHILDREN_MAX
from .._common.json import Json
from .._common.tracing import TRACE_ATTRIBUTES, add_trace_context, remove_trace_context
from .._errors import Reject, RrmqError
from .._messages.codec import CHILD_FIELDS, ChildOptions, Message, TopicCodec, check_many, to_request
from .._messages.validation import check_message, check_size
from .._publishing.producer import TopicRef, to_codec
from .._publishing.task_ref import to_child_task, zip_arguments
from .journal import Step

# A request must also have room for the lease token and the names of the step and the topic.
MESSAGE_BYTES_MAX = BODY_BYTES_MAX - 2048


class Children(NamedTuple):
    """The arguments of `job.call` or `job.call_many`."""

    name: str
    topic: TopicRef
    # Raises if the call has the wrong form.
    check_form: Callable[[], None]
    bodies: Iterable[object]
    options: Mapping[str, object]
    inherit: bool
    return_exceptions: bool = False

    def check(self) -> TopicCodec:
        """Checks everything but the bodies, and returns the codec of the children's topic."""
        self.check_form()
        for name in ("inherit", "return_exceptions"):
            if not isinstance(value := getattr(self, name), bool):
                raise TypeError(f"{name} must be True or False, but it is {value!r}.")
        to_request(self.options, CHILD_FIELDS)
        return to_codec(self.topic)

    def load_result(self, step: Step) -> Any:
        return None if step.is_placeholder else to_codec(self.topic).result.load(step.read_result())


def describe_child(args: Sequence[Any], kwargs: Mapping[str, Any]) -> Children:
    """Parses the arguments of `job.call`. After a task, the other keywords belong to it, even `name`."""

    def call(
        name: str,
        topic: TopicRef,
        body: object = NO_BODY,
        *extra: object,
        inherit: bool = False,
        **options: object,
    ) -> Children:
        usage = 'job.call(step_name, topic, rrmq.Message(data, name="welcome"))'
        return Children(name, topic, partial(refuse_extra, extra, usage), [body], options, inherit)

    if args and to_child_task(args[0]):
        raise TypeError('A step needs a name, as in job.call("receipt", send_receipt, 42).')
    if len(args) > 1 and (task := to_child_task(args[1])):
        named = dict(kwargs)
        is_option = "inherit" in named and not task._has_parameter("inherit")
        inherit = named.pop("inherit") if is_option else False
        return call(args[0], task._topic_name, task._to_child(args[2:], named), inherit=inherit)
    return call(*args, **kwargs)


def describe_children(
    name: str,
    topic: Any,
    columns: tuple[Iterable[object], ...],
    options: ChildOptions,
    *,
    inherit: bool,
    return_exceptions: bool,
) -> Children:
    """Parses the arguments of `job.call_many`. `columns` has the bodies, or the values of each parameter."""
    if not (given := to_child_task(topic)):
        refuse_extra(columns[1:], "job.call_many(step_name, topic, [data, data])")
        check = partial(_check_bodies, columns[0], options)
        return Children(name, topic, check, columns[0], options, inherit, return_exceptions)
    task = given.using(**options)
    for column in columns:
        check_many(column, task._overrides)
    calls = (task._to_child(args, {}) for args in zip_arguments(columns, "job.call_many()"))
    check = partial(_refuse_sets, *columns)
    return Children(name, task._topic_name, check, calls, {}, inherit, return_exceptions)


def _check_bodies(bodies: Iterable[object], options: ChildOptions) -> None:
    check_many(bodies, options)
    _refuse_sets(bodies)


def _refuse_sets(*columns: Iterable[object]) -> None:
    """The cluster knows each child only by its index, so another order would mismatch the results."""
    if any(isinstance(column, set | frozenset) for column in columns):
        raise TypeError(
            "job.call_many() does not accept a set, because its order can change when another process "
            "resumes the job. Pass a sorted list instead, such as sorted(ids). A job that has already made "
            "this call with a set needs its former order, so read the changelog before you retry it."
        )


def select_inherited(parent: Json) -> Json:
    """Returns the options that children inherit, given the fields of their parent."""
    attributes = {
        name: value
        for name, value in remove_trace_context(parent.get("attributes") or {}).items()
        if name != "name" and name not in TRACE_ATTRIBUTES and not name.startswith("rrmq-")
    }
    return {"key": parent.get("key"), "priority": parent["priority"], "attributes": attributes}


def merge_options(shared: Mapping[str, object], body: object, inherited: Json) -> Json:
    """Returns the options of one child. Its own options win, and its attributes win one by one."""
    options: Json = {**shared, **body.options} if isinstance(body, Message) else {**shared}
    if inherited:
        attributes = {**inherited["attributes"], **(options.get("attributes") or {})}
        own = {name: value for name, value in options.items() if value is not None}
        options = inherited | own | {"attributes": attributes or None}
    return options


def encode_child(codec: TopicCodec, body: object, options: Json) -> bytes:
    """Encodes a child with its merged options, and without its topic."""
    value = body.body if isinstance(body, Message) else body
    return add_trace_context(codec.encode(value, options, CHILD_FIELDS))


def check_children(name: str, messages: list[bytes]) -> int:
    """Raises if any topic would refuse a child of `call_many`. Returns the size of the largest body."""
    if len(messages) > CHILDREN_MAX:
        raise Reject(
            f'Step "{name}" has too many children. One call can have at most {CHILDREN_MAX}. '
            "Split the call, or give each child several items."
        )
    largest = 0
    for at, message in enumerate(messages):
        try:
            check_size(len(message), MESSAGE_BYTES_MAX)
            largest = max(largest, check_message(message))
        except RrmqError as error:
            raise RrmqError(f'Child {at} of step "{name}" cannot be published. {error}', error.code) from None
    return largest
