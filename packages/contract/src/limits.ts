/**
 * Public limits: what a caller may send and how long it may have to wait. They are promises, so raising
 * one is a feature and lowering one breaks callers.
 */

/**
 * Largest request body, in bytes as received: 8 MiB. Eight times the largest message the seed API is
 * known to be used with, and small enough that an entry, its copies to two peers and its log frame stay
 * far below a node's heap even when dozens arrive at once.
 */
export const BODY_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Longest topic name, in UTF-8 bytes: 4096. Percent-encoding triples it at worst, and 12 KiB still fits
 * the 16 KiB that Node's HTTP parser allows for a request line and all headers together.
 */
export const TOPIC_NAME_BYTES_MAX = 4096;

/**
 * How long a seed call waits for its command to commit before it is answered 408, in ms. It leaves a
 * quarter of `SEED_ANSWER_MAX_MS` for a busy event loop and the way back.
 */
export const SEED_COMMIT_TIMEOUT_MS = 750;

/** Within this time every seed call is answered, in ms: clients of the seed API give up after one second. */
export const SEED_ANSWER_MAX_MS = 1000;

/** Longest producer id, in characters: a UUID and a suffix fit, and an entry stays small. */
export const PRODUCER_ID_LENGTH_MAX = 64;

/** Highest producer epoch and sequence: the largest integer that JSON and JavaScript carry exactly. */
export const PRODUCER_NUMBER_MAX = Number.MAX_SAFE_INTEGER;

/** Longest text of an `RRMQ-Error` header, in characters: enough for a sentence, harmless to any proxy. */
export const ERROR_TEXT_LENGTH_MAX = 300;

/** Longest `detail` of a problem, in characters: what it repeats of a request may be long. */
export const PROBLEM_DETAIL_LENGTH_MAX = 300;

/**
 * How long a call under `/v1` that changes the cluster waits until the change is over, in ms, unless its client waits
 * less: many elections long, and still within the patience of an operator.
 */
export const V1_TIMEOUT_MS = 30_000;

/** Largest JSON body under `/v1/cluster`, in bytes: a hundred times what its calls need. */
export const V1_BODY_BYTES_MAX = 64 * 1024;

/** Messages in one publish, one receive, one redrive by ids and one page, and settlements in one call. */
export const MESSAGES_PER_CALL_MAX = 1000;

/** Shorter leases would end before a consumer has seen the message. */
export const LEASE_MS_MIN = 1000;
/** 12 hours: whoever needs longer extends. */
export const LEASE_MS_MAX = 43_200_000;

/** A year. */
export const DELAY_MS_MAX = 31_536_000_000;
/** A year. */
export const TTL_MS_MAX = 31_536_000_000;
/** A week. */
export const DEDUP_MS_MAX = 604_800_000;

/** Highest `maxFailures` of a topic. */
export const FAILURES_MAX = 1000;

/** Highest `maxInFlight` of a topic. */
export const IN_FLIGHT_MAX = 100_000;

/** Priorities are `0 … PRIORITY_MAX`; the highest one is received first. */
export const PRIORITY_MAX = 9;

/** Longest key, dedup id and idempotency key, in UTF-8 bytes. */
export const KEY_BYTES_MAX = 256;

/** Longest content type, in characters: the longest one registered has 73, and parameters may follow. */
export const CONTENT_TYPE_LENGTH_MAX = 256;

/** Attributes of a message. */
export const ATTRIBUTES_MAX = 64;
/** Names and values of a message's attributes together, in UTF-8 bytes. */
export const ATTRIBUTES_BYTES_MAX = 16_384;

/** Reasons of nacks and rejects are cut after so many UTF-8 bytes. */
export const REASON_BYTES_MAX = 512;

/** How long a receive waits for a first message unless it says otherwise, in ms. */
export const RECEIVE_WAIT_MS_DEFAULT = 20_000;
/** Longest wait of a receive, in ms: common proxies give a silent call up after 60 s. */
export const RECEIVE_WAIT_MS_MAX = 55_000;

/** Client tokens of a cluster. */
export const CLIENT_TOKENS_MAX = 10_000;
/** Scopes of a token. */
export const SCOPES_MAX = 64;
/** Scopes of a token together, in UTF-8 bytes. */
export const SCOPES_BYTES_MAX = 4352;
/** Ten years: whoever means for ever says nothing. */
export const TOKEN_TTL_MS_MAX = 315_360_000_000;

/** Messages that are leased for a stream at once unless it says otherwise. */
export const STREAM_CREDIT_DEFAULT = 100;

/** Items in a page unless the caller says otherwise. */
export const PAGE_LIMIT_DEFAULT = 50;

/** A lease token: 28 bytes in base64url. */
export const TOKEN_LENGTH = 38;

/** A search may name the longest key, or a whole reason of failure. */
export const SEARCH_BYTES_MAX = 512;

/** Of a body in a list of messages: a thousand previews are a megabyte. */
export const PREVIEW_BYTES_MAX = 1024;

/** Keys of a topic that have limits of their own. */
export const KEY_EXCEPTIONS_MAX = 1000;

/** Highest `limit` of a rate. */
export const RATE_LIMIT_MAX = 1_000_000;
/** 31 days. */
export const RATE_PERIOD_MS_MAX = 2_678_400_000;
/** Highest `burst` of a rate. */
export const BURST_MAX = 100_000;

/** Topics that one topic gives copies to, and that it gets copies from, also through others. */
export const SUBSCRIPTIONS_MAX = 100;

/** Copies that one publish makes for all subscribers together. Each counts once more for each full KiB of its attributes. */
export const COPIES_MAX = 10_000;

/** How many messages to try after so many have made too many copies. A hundred mostly fit, and one always does. */
export const fewerMessagesThan = (count: number): number =>
  Math.min(Math.floor(count / 2), COPIES_MAX / SUBSCRIPTIONS_MAX);
/** Values in the filter of a subscription. */
export const FILTER_VALUES_MAX = 64;
/** Names and values of a filter together, in UTF-8 bytes. */
export const FILTER_BYTES_MAX = 4096;

/** Schedules of a cluster. */
export const SCHEDULES_MAX = 20_000;
/** Largest body of a schedule's message, in bytes. */
export const SCHEDULED_BYTES_MAX = 65_536;
/** Shortest interval of a schedule. */
export const EVERY_MS_MIN = 1000;
/** Longest cron expression, and name of a time zone, in bytes. */
export const CRON_LENGTH_MAX = 256;
