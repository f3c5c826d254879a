"""The Python SDK for RRMQ. Start with `connect` or `connect_async`."""

from ._async import AsyncClient, AsyncTopic, connect_async
from ._async_worker import AsyncJob, AsyncPolicySteps, AsyncWorker, run_async
from ._consumer import WorkerOptions
from ._dead_hook import DeadJob
from ._errors import JobFailed, Reject, RetryLater, RrmqError, SignalTimeout, Snooze, StepFailed
from ._job import StepContext
from ._messages import ChildOptions, Message, MessageOptions, Receipt
from ._output.reader import OutputEvent, OutputOptions, Superseded, Truncated
from ._schedules import AsyncSchedules, Schedule, ScheduleOptions, Schedules
from ._steps.policy import StepPolicy
from ._sync import Client, Topic, connect
from ._sync_worker import Job, PolicySteps, Worker, run
from ._topics import AsyncTopics, KeyLimits, Rate, TopicInfo, Topics, TopicSettings
from ._transport import ClientOptions

__all__ = [
    "AsyncClient",
    "AsyncJob",
    "AsyncPolicySteps",
    "AsyncSchedules",
    "AsyncTopic",
    "AsyncTopics",
    "AsyncWorker",
    "ChildOptions",
    "Client",
    "ClientOptions",
    "DeadJob",
    "Job",
    "JobFailed",
    "KeyLimits",
    "Message",
    "MessageOptions",
    "OutputEvent",
    "OutputOptions",
    "PolicySteps",
    "Rate",
    "Receipt",
    "Reject",
    "RetryLater",
    "RrmqError",
    "Schedule",
    "ScheduleOptions",
    "Schedules",
    "SignalTimeout",
    "Snooze",
    "StepContext",
    "StepFailed",
    "StepPolicy",
    "Superseded",
    "Topic",
    "TopicInfo",
    "TopicSettings",
    "Topics",
    "Truncated",
    "Worker",
    "WorkerOptions",
    "connect",
    "connect_async",
    "run",
    "run_async",
]
