/**
 * Public limits on request sizes and wait times. Clients depend on these limits, so lowering any of them is a breaking
 * change.
 */

/**
 * Maximum size of a message body, and of a request apart from the encoding of its messages. 8 MiB is eight times the size of the largest message that root API
 * clients are known to send. It is also small enough that a node's heap easily holds dozens of concurrent requests,
 * each with its log entry and the copies for two peers.
 */
export const BODY_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Maximum length of a topic name in UTF-8 bytes. Percent-encoding can triple the length to 12 KiB, which fits within
 * the 16 KiB that Node.js allows by default for the request line and headers.
 */
export const TOPIC_NAME_BYTES_MAX = 4096;

/**
 * How long a root API request waits for its command to commit before it fails with 408. This leaves a quarter of
 * `ROOT_RESPONSE_MAX_MS` for event loop delays and sending the response.
 */
export const ROOT_COMMIT_TIMEOUT_MS = 750;

/** Maximum length of a producer ID. It fits a UUID with a suffix and keeps log entries small. */
export const PRODUCER_ID_LENGTH_MAX = 64;

/** Maximum producer epoch and sequence number. This is the largest integer that JavaScript represents exactly. */
export const PRODUCER_NUMBER_MAX = Number.MAX_SAFE_INTEGER;

/** Maximum length of the text in an `RRMQ-Error` header. It is short enough for any proxy. */
export const ERROR_TEXT_LENGTH_MAX = 300;

/**
 * Maximum length of an error's `detail`. The limit is needed because `detail` may quote long values from the request.
 */
export const PROBLEM_DETAIL_LENGTH_MAX = 300;

/**
 * Default and maximum timeout of a `/v1` request. It is long enough for many elections, and short enough that an
 * operator is willing to wait for it.
 */
export const V1_TIMEOUT_MS = 30_000;

/** Maximum size of a JSON body under `/v1/cluster`, about a hundred times what those requests need. */
export const V1_BODY_BYTES_MAX = 64 * 1024;

/**
 * Maximum number of messages in one request that publishes, receives, settles or lists messages, or that redrives them
 * by ID.
 */
export const MESSAGES_PER_CALL_MAX = 1000;

/** Minimum lease duration. A shorter lease could expire before the consumer gets the message. */
export const LEASE_MS_MIN = 1000;
/** Maximum lease duration (12 hours). Consumers that need more time must extend the lease. */
export const LEASE_MS_MAX = 43_200_000;

/** Maximum delay of a message or a retry (one year). */
export const DELAY_MS_MAX = 31_536_000_000;

/** Returns the `backoff.maxMs` of a policy that sets only `initialMs`. A cap that would prevent any doubling is lifted. */
export const inheritBackoffCap = (initialMs: number, inheritedMs: number): number =>
  initialMs > 0 && inheritedMs <= initialMs ? DELAY_MS_MAX : inheritedMs;

/** Maximum time to live of a message (one year). */
export const TTL_MS_MAX = 31_536_000_000;
/** Maximum value of a topic's `dedupMs` (one week). */
export const DEDUP_MS_MAX = 604_800_000;

/** Maximum value of a topic's `maxFailures`. */
export const FAILURES_MAX = 1000;

/** Maximum value of a topic's `maxInFlight`. */
export const IN_FLIGHT_MAX = 100_000;
/** The default `limits.maxInFlight`, which protects the cluster rather than limiting the application's work. */
export const MAX_IN_FLIGHT_DEFAULT = 20_000;

/** Priorities range from 0 to this value. Higher priorities are delivered first. */
export const PRIORITY_MAX = 9;

/** Maximum length of a message key, deduplication ID or idempotency key in UTF-8 bytes. */
export const KEY_BYTES_MAX = 256;

/** Maximum length of a content type. The longest registered type has 73 characters, and parameters can follow it. */
export const CONTENT_TYPE_LENGTH_MAX = 256;

/** Maximum number of attributes per message. */
export const ATTRIBUTES_MAX = 64;
/** Maximum total size of a message's attribute names and values in UTF-8 bytes. */
export const ATTRIBUTES_BYTES_MAX = 16_384;

/** The reason given for nacking or rejecting a message is truncated to this many UTF-8 bytes. */
export const REASON_BYTES_MAX = 512;

/**
 * Maximum size of the reason in a nack or reject, which is enough for a stack trace with its causes. Without the
 * feature `longReasons`, the limit is `REASON_BYTES_MAX`.
 */
export const FAILURE_REASON_BYTES_MAX = 4096;

/** Default time that a receive request waits for its first message. */
export const RECEIVE_WAIT_MS_DEFAULT = 20_000;
/** Maximum time that a receive request can wait for messages. Common proxies close idle requests after 60 seconds. */
export const RECEIVE_WAIT_MS_MAX = 55_000;
/** Maximum time that a message can wait for its batch to fill up. */
export const BATCH_WAIT_MS_MAX = 3_600_000;

/** Maximum number of client tokens per cluster. */
export const CLIENT_TOKENS_MAX = 10_000;
/** Maximum number of scopes per token. */
export const SCOPES_MAX = 64;
/** Maximum total size of a token's scopes in UTF-8 bytes. */
export const SCOPES_BYTES_MAX = 4352;
/** Maximum lifetime of a client token (ten years). A token created without a TTL never expires. */
export const TOKEN_TTL_MS_MAX = 315_360_000_000;

/** Default number of messages that can be leased to a stream at a time. */
export const STREAM_CREDIT_DEFAULT = 100;

/** Default number of items per page. */
export const PAGE_LIMIT_DEFAULT = 50;

/** Length of a lease token, which is 28 bytes in base64url. */
export const TOKEN_LENGTH = 38;

/** Maximum length of a search string. It fits the longest key or failure reason. */
export const SEARCH_BYTES_MAX = 512;

/** Maximum length of a list of causes. It fits in the request line of a usual proxy. */
export const CAUSES_BYTES_MAX = 4096;

/** Maximum size of a body preview, so that a page of 1,000 previews is about 1 MB. */
export const PREVIEW_BYTES_MAX = 1024;

/** Maximum number of keys per topic that can override the per-key limits. */
export const KEY_EXCEPTIONS_MAX = 1000;

/** Maximum number of keys per topic that operators can pause. Handlers can pause as many again for a while. */
export const PAUSED_KEYS_MAX = 1000;

/** Maximum `limit` of a rate without a unit. */
export const RATE_LIMIT_MAX = 1_000_000;
/** Maximum `periodMs` of a rate limit (31 days). */
export const RATE_PERIOD_MS_MAX = 2_678_400_000;
/** Maximum `burst` of a rate without a unit. */
export const BURST_MAX = 100_000;
/** Maximum number of rates of a topic, and of units in a cost. */
export const RATES_MAX = 4;
/** Maximum length of the name of a unit. */
export const UNIT_LENGTH_MAX = 32;
/** Maximum cost in one unit, and maximum `limit` of a rate with a unit. The sum of a batch stays a safe integer. */
export const COST_MAX = 1_000_000_000_000;

/**
 * Maximum number of subscribers per topic, and also the maximum number of sources. Both limits include indirect
 * subscriptions.
 */
export const SUBSCRIPTIONS_MAX = 100;

/**
 * Maximum number of message copies that one publish request can create for subscribers. Each copy counts once, plus
 * once more for each full KiB of its attributes.
 */
export const COPIES_MAX = 10_000;

/**
 * Returns a smaller batch size to try after a batch of `count` messages exceeded `COPIES_MAX`. The result is at most
 * 100, which is usually within the limit. A single message is always within the limit.
 */
export const reducedBatchSize = (count: number): number =>
  Math.min(Math.floor(count / 2), COPIES_MAX / SUBSCRIPTIONS_MAX);
/** Maximum number of values in a subscription filter. */
export const FILTER_VALUES_MAX = 64;
/** Maximum total size of a filter's names and values in UTF-8 bytes. */
export const FILTER_BYTES_MAX = 4096;

/** Maximum number of schedules per cluster. */
export const SCHEDULES_MAX = 20_000;
/** Maximum body size of a schedule's message. */
export const SCHEDULED_BYTES_MAX = 65_536;
/** Minimum interval between the runs of a schedule. */
export const EVERY_MS_MIN = 1000;
/** Maximum length of a cron expression or time zone name in bytes. */
export const CRON_LENGTH_MAX = 256;

/** Maximum size of the JSON payload of a signal. Without the feature `largeResults`, it also limits results. */
export const RESULT_BYTES_MAX = 65_536;
/** Maximum size of the JSON result of an ack or a durable step. As in a body, bytes count without their base64. */
export const LARGE_RESULT_BYTES_MAX = 8_388_608;
/** Maximum size of a result together with its types. It holds the largest result in base64, and fits in a request. */
export const TYPED_RESULT_BYTES_MAX = 11_250_000;
/** Maximum total size of the results above `RESULT_BYTES_MAX` that the steps and children of one job return. */
export const JOB_RESULTS_BYTES_MAX = 67_108_864;
/** Maximum size of the JSON progress of a message. */
export const PROGRESS_BYTES_MAX = 4096;
/** Maximum size of a worker's name in UTF-8. */
export const WORKER_BYTES_MAX = 128;
/** Minimum value of `retention.completedMs`, because completed messages expire at whole seconds. */
export const COMPLETED_MS_MIN = 1000;
/** Maximum value of `retention.completedMs` (ten years). */
export const COMPLETED_MS_MAX = 315_360_000_000;

/** Maximum length of the name of a flow step in UTF-8 bytes. */
export const STEP_NAME_BYTES_MAX = 128;
/** Maximum total number of `after` entries in a flow. */
export const FLOW_DEPENDENCIES_MAX = 10_000;

/** Maximum number of flows that one request can publish. */
export const FLOWS_PER_BATCH_MAX = 100;
/** Default time that a flow is kept after its last message is gone (24 hours). */
export const FLOW_RETENTION_MS_DEFAULT = 86_400_000;
/** Maximum value of a flow's `retentionMs` (one year). */
export const FLOW_RETENTION_MS_MAX = 31_536_000_000;

/** Maximum number of tags per topic. */
export const TAGS_MAX = 200;
/** Maximum total size of a topic's tag names and values in UTF-8. */
export const TAGS_BYTES_MAX = 65_536;
/** The SQS API keeps its settings in tags whose names have this prefix. */
export const RESERVED_TAG_PREFIX = 'aws:';
/** Maximum total size of the names, types and values of a message's typed attributes (1 MiB + 64 KiB). */
export const TYPED_ATTRIBUTES_BYTES_MAX = 1_114_112;

/** Maximum number of durable steps per job. A job reads all of its steps whenever it resumes. */
export const JOB_STEPS_MAX = 2000;

/** Maximum number of children of one `calls` step. They do not count toward `JOB_STEPS_MAX`. */
export const CHILDREN_MAX = 100_000;
/** Length of the digest of one child in base64, which is 72 bits. */
export const CHILD_DIGEST_CHARS = 12;
/** Maximum total size of the results of the children of one `calls` step. */
export const CHILD_RESULTS_BYTES_MAX = 268_435_456;

/** The default rank of a step's result is its order times this number, which leaves room for results that move. */
export const RANKS_PER_ORDER = 10_000;

/** Starts the names of the steps in which a worker records that its handler does not match the job's other steps. */
export const CONFLICT_STEP_PREFIX = 'rrmq:conflict:';

/** The name by which a filter selects any step that has failed and is being retried. */
export const ANY_FAILING_STEP = 'rrmq:retry';

/** How long a job waits for a worker whose handler matches its steps before it becomes a dead letter. */
export const CONFLICT_WAIT_HOURS = 24;

/** Maximum number of acceptable differences that a preview lists. Each has up to 8 KiB. */
export const CONFLICT_GROUPS_MAX = 100;

/** Maximum number of durable steps that one request can record. A step that publishes a child takes about 50 µs. */
export const RECORDED_STEPS_MAX = 250;

/** Maximum size of the error of a durable step, as JSON. */
export const STEP_ERROR_BYTES_MAX = 8192;

/** Maximum size of the description of an error that a handler has thrown after a step. */
export const THROWN_AFTER_BYTES_MAX = 512;

/** Maximum size of the description of a wait for a signal, as JSON. */
export const WAIT_DESCRIPTION_BYTES_MAX = 16_384;

/** Maximum number of jobs and flows that one request can wait for. */
export const WAITS_PER_CALL_MAX = 1000;

/** Maximum number of jobs in a request that records the steps or gets the results of several jobs. */
export const JOBS_PER_BATCH_MAX = 100;

/** Maximum number of names under which a job can queue signals. */
export const SIGNAL_QUEUES_MAX = 32;
/** Maximum length of the name of a signal queue. It leaves room for a number in the step name of each wait. */
export const SIGNAL_QUEUE_NAME_BYTES_MAX = 120;

/** Maximum size of the output of a job. */
export const OUTPUT_BYTES_MAX = 8_388_608;
/** The size that an event adds to the output of its job, besides its JSON and its step name. */
export const OUTPUT_EVENT_OVERHEAD_BYTES = 32;
/** Maximum size of the JSON of one emitted value. */
export const OUTPUT_VALUE_BYTES_MAX = 1_048_576;
/** Maximum number of jobs in one request that appends output. */
export const OUTPUT_JOBS_MAX = 250;
/** Maximum total number of events in one request that appends output. */
export const OUTPUT_EVENTS_MAX = 1000;
