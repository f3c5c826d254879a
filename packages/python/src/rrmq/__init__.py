"""The Python SDK for RRMQ. Start with `connect` or `connect_async`."""

from ._async import AsyncClient, AsyncJob, AsyncPolicySteps, AsyncTopic, AsyncWorker, connect_async, run_async
from ._consumer import WorkerOptions
from ._errors import JobFailed, Reject, RetryLater, RrmqError, SignalTimeout, Snooze, StepFailed
from ._messages import Message, MessageOptions, Receipt
from ._steps.policy import StepPolicy
from ._sync import Client, Job, PolicySteps, Topic, Worker, connect, run
from ._transport import ClientOptions

__all__ = [
    "AsyncClient",
    "AsyncJob",
    "AsyncPolicySteps",
    "AsyncTopic",
    "AsyncWorker",
    "Client",
    "ClientOptions",
    "Job",
    "JobFailed",
    "Message",
    "MessageOptions",
    "PolicySteps",
    "Receipt",
    "Reject",
    "RetryLater",
    "RrmqError",
    "SignalTimeout",
    "Snooze",
    "StepFailed",
    "StepPolicy",
    "Topic",
    "Worker",
    "WorkerOptions",
    "connect",
    "connect_async",
    "run",
    "run_async",
]
