"""Turns the arguments of `job.call` and `job.call_many` into the messages of their children."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import repeat
from typing import Any, NamedTuple

from .._common.call_shapes import NO_BODY, refuse_extra
from .._common.contract import BODY_BYTES_MAX, CHILDREN_MAX
from .._common.json import Json
from .._common.tracing import TRACE_ATTRIBUTES, remove_trace_context
from .._errors import Reject, RrmqError
from .._messages.codec import CHILD_FIELDS, ChildOptions, Message, TopicCodec, check_many, to_request
from .._messages.result_reader import Substitute, list_task_functions, read_result
from .._messages.validation import check_message, check_size
from .._publishing.producer import TopicRef, to_codec
from .._publishing.task_ref import ChildTask, to_child_task, zip_arguments
from .child_digests import ChildDigests, digest_message, digest_plain, distinguish
from .child_templates import encode_plain

# A request must also have room for the lease token and the names of the step and the topic.
MESSAGE_BYTES_MAX = BODY_BYTES_MAX - 2048
# Encodes an identity like a body without a schema.
_IDENTITY_CODEC = TopicCodec("identity")
_NO_OPTIONS: Mapping[str, Any] = {}


class Matching:
    """Collects the digests by which a resumed `job.call_many` finds the child of each body."""

    def __init__(self, identity: Callable[..., object] | None, *, is_from_set: bool, is_task: bool) -> None:
        self.identity = identity
        self.is_from_set = is_from_set
        self._is_task = is_task
        self._digests: list[str] = []
        self._options: list[Mapping[str, Any]] = []
        # The encoded message for the digest of each identity.
        self._identified: dict[str, bytes] = {}

    def add(self, given: Any, message: bytes, plain: bytes | None) -> None:
        """Takes a body or the arguments of a task. `plain` is their JSON if it is stored unconverted."""
        is_task = self._is_task
        # The options of a task follow from its arguments.
        body, options = (given.body, given.options) if isinstance(given, Message) else (given, _NO_OPTIONS)
        self._options.append(options)
        if self.identity is None:
            if plain is None:
                digest = digest_message(message, {"args": body} if is_task else body, is_task=is_task)
            else:
                digest = digest_plain(body, plain, is_task=is_task)
            self._digests.append(digest)
            return
        value = self.identity(*body) if is_task else self.identity(body)
        if value is None:
            raise TypeError(
                f"identity returned None for child {len(self._digests)}. Return a value such as an ID."
            )
        if data := encode_plain(value):
            digest = digest_plain(value, data)
        else:
            digest = digest_message(_IDENTITY_CODEC.encode(value, {}), value)
        # Bodies that share an identity would match by position, and could get each other's results.
        earlier = self._identified.setdefault(digest, message)
        if (
            earlier is not message
            and len({digest_message(each, None, is_task=is_task) for each in (earlier, message)}) > 1
        ):
            raise ValueError(
                f"The identity {value!r} of child {len(self._digests)} is not unique. "
                "Return a value such as an ID."
            )
        self._digests.append(digest)

    def finish(self) -> ChildDigests:
        return ChildDigests(distinguish(self._digests, self._options))


class Children(NamedTuple):
    """The arguments of `job.call` or `job.call_many`."""

    name: str
    topic: TopicRef
    # Raises if the call has the wrong form.
    check_form: Callable[[], None]
    bodies: Iterable[Any]
    options: Mapping[str, object]
    inherit: bool
    return_exceptions: bool = False
    matching: Matching | None = None
    # The function of the task, if the children are its calls.
    function: object = None
    # Set if `bodies` has the list of arguments for each call of this task.
    task: ChildTask | None = None

    def check(self) -> TopicCodec:
        """Checks everything but the bodies, and returns the codec of the children's topic."""
        self.check_form()
        for name in ("inherit", "return_exceptions"):
            if not isinstance(value := getattr(self, name), bool):
                raise TypeError(f"{name} must be True or False, but it is {value!r}.")
        identity = self.matching and self.matching.identity
        if identity is not None and not callable(identity):
            raise TypeError(f"identity must be a function, but it is {identity!r}.")
        to_request(self.options, CHILD_FIELDS)
        return to_codec(self.topic)

    def load_results(self, results: Iterable[Json], substitute: Substitute) -> Iterator[Any]:
        """Returns the values of the children that these parts of a response describe."""
        codec = to_codec(self.topic)
        functions = [self.function] if self.function else list_task_functions(codec.name)
        return (read_result(each, codec.result, functions, substitute) for each in results)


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
        child = call(args[0], task._topic_name, task._to_child(args[2:], named), inherit=inherit)
        return child._replace(function=task._function)
    return call(*args, **kwargs)


def describe_children(
    name: str,
    topic: Any,
    columns: tuple[Iterable[object], ...],
    options: ChildOptions,
    *,
    inherit: bool,
    return_exceptions: bool,
    identity: Callable[..., object] | None,
) -> Children:
    """Parses the arguments of `job.call_many`. `columns` has the bodies, or the values of each parameter."""
    is_from_set = any(isinstance(column, set | frozenset) for column in columns)
    given = to_child_task(topic)
    matching = Matching(identity, is_from_set=is_from_set, is_task=given is not None)
    if not given:
        refuse_extra(columns[1:], "job.call_many(step_name, topic, [data, data])")
        check = partial(check_many, columns[0], options)
        return Children(name, topic, check, columns[0], options, inherit, return_exceptions, matching)
    task = given.using(**options)
    for column in columns:
        check_many(column, task._overrides)
    rows = map(list, zip_arguments(columns, "job.call_many()"))
    check = partial(_check_pairing, columns)
    return Children(
        name, task._topic_name, check, rows, {}, inherit, return_exceptions, matching, task._function, task
    )


def _check_pairing(columns: tuple[Iterable[object], ...]) -> None:
    sets = {id(each) for each in columns if isinstance(each, set | frozenset)}
    if sets and len({id(each) for each in columns if not isinstance(each, repeat)}) > 1:
        raise TypeError(
            "job.call_many() cannot pair a set with another iterable, because the order of a set can change "
            "when another process resumes the job. Pass a sorted list instead, such as sorted(ids)."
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


def check_children(name: str, messages: list[bytes], sizes: list[int | None]) -> int:
    """Raises if any topic would refuse a child of `call_many`. Returns the size of the largest body.

    `sizes` has the size of each body that was put into the template of an earlier message.
    """
    if len(messages) > CHILDREN_MAX:
        raise Reject(
            f'Step "{name}" has too many children. One call can have at most {CHILDREN_MAX}. '
            "Split the call, or give each child several items."
        )
    largest = 0
    for at, (message, size) in enumerate(zip(messages, sizes, strict=True)):
        try:
            check_size(len(message), MESSAGE_BYTES_MAX)
            largest = max(largest, size or check_message(message))
        except RrmqError as error:
            raise RrmqError(f'Child {at} of step "{name}" cannot be published. {error}', error.code) from None
    return largest
