"""The Python SDK for RRMQ. Start with `connect` or `connect_async`."""

from ._admin.jobs import JobFilter
from ._admin.schedules import AsyncSchedules, Schedule, ScheduleOptions, Schedules
from ._admin.topics import AsyncTopics, KeyLimits, PurgeResult, Rate, TopicInfo, Topics, TopicSettings
from ._admin.workers import WorkerInfo
from ._async import AsyncClient, AsyncTopic, connect_async
from ._common.failure_details import FailureDetails
from ._common.receipt import Receipt
from ._consuming.async_worker import AsyncJob, AsyncPolicySteps, AsyncWorker, run_async
from ._consuming.batches.job import AsyncBatchJob, BatchJob
from ._consuming.dead_hook import DeadJob
from ._consuming.job import StepContext
from ._consuming.options import BatchOptions, WorkerOptions
from ._consuming.shared_slots import SharedSlots
from ._consuming.sync_worker import Job, PolicySteps, Worker, run
from ._errors import JobFailed, Reject, RetryLater, RrmqError, SignalTimeout, Snooze, StepFailed
from ._messages.codec import ChildOptions, Message, MessageOptions
from ._messages.stored import ChildCounts, Failure, OpenStep, StoredMessage
from ._steps.policy import StepPolicy
from ._steps.tasks import RaceResult
from ._sync import Client, Topic, connect
from ._tasks.batches import Call
from ._tasks.periodic import PeriodicOptions, periodic
from ._tasks.rules import DeadCall
from ._tasks.task import AsyncTask, BatchTaskOptions, Task, TopicTaskOptions
from ._tasks.workers import start_tasks
from ._transport.transport import ClientOptions
from ._waiting.output_reader import OutputEvent, OutputOptions, Superseded, Truncated
from ._waiting.status_reader import JobStatus, WatchOptions

__all__ = [
    "AsyncBatchJob",
    "AsyncClient",
    "AsyncJob",
    "AsyncPolicySteps",
    "AsyncSchedules",
    "AsyncTask",
    "AsyncTopic",
    "AsyncTopics",
    "AsyncWorker",
    "BatchJob",
    "BatchOptions",
    "BatchTaskOptions",
    "Call",
    "ChildCounts",
    "ChildOptions",
    "Client",
    "ClientOptions",
    "DeadCall",
    "DeadJob",
    "Failure",
    "FailureDetails",
    "Job",
    "JobFailed",
    "JobFilter",
    "JobStatus",
    "KeyLimits",
    "Message",
    "MessageOptions",
    "OpenStep",
    "OutputEvent",
    "OutputOptions",
    "PeriodicOptions",
    "PolicySteps",
    "PurgeResult",
    "RaceResult",
    "Rate",
    "Receipt",
    "Reject",
    "RetryLater",
    "RrmqError",
    "Schedule",
    "ScheduleOptions",
    "Schedules",
    "SharedSlots",
    "SignalTimeout",
    "Snooze",
    "StepContext",
    "StepFailed",
    "StepPolicy",
    "StoredMessage",
    "Superseded",
    "Task",
    "Topic",
    "TopicInfo",
    "TopicSettings",
    "TopicTaskOptions",
    "Topics",
    "Truncated",
    "WatchOptions",
    "Worker",
    "WorkerInfo",
    "WorkerOptions",
    "connect",
    "connect_async",
    "periodic",
    "run",
    "run_async",
    "start_tasks",
]
