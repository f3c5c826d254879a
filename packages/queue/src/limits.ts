/** So that no command holds up heartbeats: at about 1 µs a message it takes a few milliseconds at most. */
export const MESSAGES_PER_COMMAND_MAX = 1000;

/** A producer id is a UUID or a host name with a suffix; 100,000 of the longest ones take 26 MB. */
export const PRODUCER_ID_BYTES_MAX = 256;

/**
 * Producers remembered per group; beyond it the one that published least recently is forgotten. 100,000 with a single
 * answer each take about 20 MB, and a producer that comes back this late is refused, not doubled.
 */
export const PRODUCERS_MAX = 100_000;

/** Answers remembered per producer: how many of its publishes may be on their way, or be retried, at once. */
export const ANSWERS_PER_PRODUCER_MAX = 64;

/** Shorter leases would end before a consumer has seen the message. */
export const LEASE_MS_MIN = 1000;
/** 12 hours: a consumer that needs longer extends its lease. */
export const LEASE_MS_MAX = 43_200_000;

/** A year. */
export const DELAY_MS_MAX = 31_536_000_000;
export const TTL_MS_MAX = 31_536_000_000;
/** A week: remembered ids cost room on disk. */
export const DEDUP_MS_MAX = 604_800_000;

export const FAILURES_MAX = 1000;

/** Leases are in memory: 100,000 take some 20 MB. */
export const IN_FLIGHT_MAX = 100_000;

/** Priorities are `0 … PRIORITY_MAX`; the highest one is received first. */
export const PRIORITY_MAX = 9;
/** In the middle, so that there is something below and above it. */
export const PRIORITY_DEFAULT = 4;

/** A key, a dedup id and an idempotency key are names: they are part of keys of the store. UTF-8. */
export const KEY_BYTES_MAX = 256;

/** Attributes of a message: so many, and so many bytes of names and values together. */
export const ATTRIBUTES_MAX = 64;
export const ATTRIBUTES_BYTES_MAX = 16_384;

/** A reason is a line for people; longer ones are cut before they are proposed. */
export const REASON_BYTES_MAX = 512;

/** Failures remembered per message: the last ones. */
export const HISTORY_MAX = 16;

/** A receive gets no further message once the bodies have as many bytes: results are held in memory. */
export const RECEIVE_BYTES_MAX = 4_194_304;

/** Settlements remembered per topic, so that a repeated one is known for what it is. */
export const SETTLEMENTS_MAX = 100_000;

/** Tokens of clients are in memory, as each call asks for one: 10,000 with three scopes take less than 17 MB. */
export const CLIENT_TOKENS_MAX = 10_000;
/** An id is random, and short enough to be typed. */
export const TOKEN_ID_LENGTH_MAX = 32;
/** Scopes of a token. */
export const SCOPES_MAX = 64;
/** All scopes of a token together: one of the longest topic name fits, with its kind before it. */
export const SCOPES_BYTES_MAX = 4352;

/** Answers remembered per group by idempotency key; beyond these the oldest one is forgotten. */
export const REQUESTS_MAX = 100_000;
/** How long an answer is remembered by its idempotency key. */
export const REQUEST_MS = 300_000;

/** Keys of a topic that have limits of their own: they are part of its record, which each flush writes. */
export const KEY_EXCEPTIONS_MAX = 1000;

/** The bounds of a rate keep its sums below 2^49, so they are exact. */
export const RATE_LIMIT_MAX = 1_000_000;
/** 31 days. */
export const RATE_PERIOD_MS_MAX = 2_678_400_000;
export const BURST_MAX = 100_000;

/** Topics that one topic gives copies to, and that it gets copies from, also through others: a publish adds to all at once. */
export const SUBSCRIPTIONS_MAX = 100;
/** Copies that one publish makes: one with a key, a delay or a time to live takes 5 to 10 µs, and nothing else runs meanwhile. */
export const COPIES_MAX = 10_000;
/** Copies do not share their attributes: each counts once more for so many bytes of them. */
export const ATTRIBUTE_BYTES_PER_COPY = 1024;
/** Values in a filter, and bytes of its names and values: each message is held against it. */
export const FILTER_VALUES_MAX = 64;
export const FILTER_BYTES_MAX = 4096;
/** Copies share one body in the log, but dead letters do not: those of one publish take so much memory at most. */
export const DEAD_COPIES_BYTES_MAX = 134_217_728;

/** Schedules are in memory, with their last runs: some 30 MB for all. */
export const SCHEDULES_MAX = 20_000;
/** The body of a schedule's message is written again with each run. */
export const SCHEDULED_BYTES_MAX = 65_536;
/** Each run is an entry of the log. */
export const EVERY_MS_MIN = 1000;
/** A cron expression, or the name of a time zone; every minute of an hour can be listed. */
export const CRON_LENGTH_MAX = 256;
/** Runs remembered per schedule: the last ones. */
export const RUNS_KEPT_MAX = 10;
/** The end of the year 9999, the last one that RFC 3339 can write. */
export const TIME_MS_MAX = 253_402_300_799_999;

/** The peer protocol from which nodes know changed messages, limits by key and rate, schedules and subscriptions. */
export const PROTOCOL_OF_WORKFLOWS = 5;

/** What a command may still do. */
export interface Budget {
  /** Steps that are left. */
  left: number;
  /** Bytes of the bodies that were read: they are in memory, perhaps copied, until the next flush. */
  bytes: number;
}

export const newBudget = (): Budget => ({ left: MESSAGES_PER_COMMAND_MAX, bytes: 0 });

/** Whether there may be a further step. Bodies may be large: a thousand of them would be more than memory takes. */
export const hasBudget = ({ left, bytes }: Budget): boolean =>
  left > 0 && bytes < RECEIVE_BYTES_MAX;
