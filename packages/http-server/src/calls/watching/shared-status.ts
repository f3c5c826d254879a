import { createHash } from 'node:crypto';
import { NotInLog } from '@rrmq/raft';
import type { OutcomeWaits, Wait } from '../../node/outcome-waits.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { type Reader, TOO_MANY_WAITS, type Watchable } from '../../request/long-polls.ts';
import { REPLACED } from '../../request/reads.ts';
import { encodeEvent } from '../../wire/event-stream.ts';
import { LARGE_RESPONSE_BYTES_MIN } from '../../wire/slow-clients/send-queues.ts';

/** The pause after a read is at least this long. It grows with the size of the event, to bound the cost of a watched job. */
const PAUSE_MS_MIN = 10;
const EVENT_BYTES_PER_MS = 500;

interface Status<Event = Buffer> {
  readonly event: Event;
  /** Tells whether a watcher already has this status, without keeping the event in memory. */
  readonly digest: string;
  readonly isFinished: boolean;
}

/** The statuses that new watchers can join, by node and key. */
const JOINABLE = new WeakMap<OutcomeWaits, Map<string, SharedStatus>>();

/** Reads and encodes each status of a job or a flow once, for all watchers that have the same scopes. */
export class SharedStatus implements Wait {
  readonly seesChanges = true;
  readonly #waits: OutcomeWaits;
  readonly #key: string;
  readonly #read: Reader;
  readonly #watchers = new Set<() => void>();
  /** A large event is held weakly, so that only the writes in the send budget keep it in memory. */
  #latest: Status<Buffer | WeakRef<Buffer>> | ErrorReply | undefined;
  #pause: NodeJS.Timeout | undefined;
  #isStale = false;

  /** Calls `onChange` after each read of the status, until the request ends. */
  static join(
    call: Call,
    { key, read }: Watchable,
    onChange: () => void,
  ): SharedStatus | ErrorReply {
    const { outcomeWaits } = call.node;
    const all = JOINABLE.get(outcomeWaits) ?? new Map<string, SharedStatus>();
    JOINABLE.set(outcomeWaits, all);
    const scopedKey = JSON.stringify([key, call.grant.scopes]);
    let shared = all.get(scopedKey);
    if (shared === undefined) {
      shared = new SharedStatus(outcomeWaits, scopedKey, read);
      const first = shared.#refresh();
      if (first instanceof ErrorReply) return first;
      if (!first.isFinished) all.set(scopedKey, shared);
    }
    shared.#watchers.add(onChange);
    call.onDone(() => shared.#leave(onChange));
    return shared;
  }

  private constructor(waits: OutcomeWaits, key: string, read: Reader) {
    this.#waits = waits;
    this.#key = key;
    this.#read = read;
  }

  /** Whether nothing has changed since the latest read. Otherwise, another read follows soon. */
  get isCurrent(): boolean {
    return !this.#isStale && !this.#waits.isScheduled(this);
  }

  latest(): Status | ErrorReply {
    const latest = this.#latest;
    if (latest instanceof ErrorReply) return latest;
    const event = latest?.event instanceof WeakRef ? latest.event.deref() : latest?.event;
    return latest && event ? { ...latest, event } : this.#refresh();
  }

  wake(): void {
    this.#isStale = true;
    if (this.#pause !== undefined) return;
    try {
      this.#refresh();
    } catch (error) {
      if (!(error instanceof NotInLog)) throw error;
      this.#fail(REPLACED);
    }
  }

  #refresh(): Status | ErrorReply {
    const reading = this.#read();
    if (reading instanceof ErrorReply) return this.#fail(reading);
    const { isFinished, targets } = reading;
    if (!isFinished && !this.#waits.reserve(this, targets.length))
      return this.#fail(TOO_MANY_WAITS);
    const json = reading.toJson();
    if (json instanceof ErrorReply) return this.#fail(json);
    const event = encodeEvent('change', json);
    const status = {
      event,
      digest: createHash('sha256').update(event).digest('base64'),
      isFinished,
    };
    this.#latest =
      event.length < LARGE_RESPONSE_BYTES_MIN ? status : { ...status, event: new WeakRef(event) };
    if (isFinished || !this.isCurrent) for (const onChange of this.#watchers) onChange();
    this.#isStale = false;
    if (isFinished) this.#stop();
    else {
      this.#waits.watch(this, targets);
      this.#pauseFor(PAUSE_MS_MIN + event.length / EVENT_BYTES_PER_MS);
    }
    return status;
  }

  #pauseFor(pauseMs: number): void {
    clearTimeout(this.#pause);
    this.#pause = setTimeout(() => {
      this.#pause = undefined;
      if (this.#isStale) this.#waits.schedule(this);
    }, pauseMs);
  }

  #fail(error: ErrorReply): ErrorReply {
    this.#latest = error;
    this.#stop();
    for (const onChange of this.#watchers) onChange();
    return error;
  }

  #leave(onChange: () => void): void {
    this.#watchers.delete(onChange);
    if (this.#watchers.size === 0) this.#stop();
  }

  #stop(): void {
    clearTimeout(this.#pause);
    this.#waits.remove(this);
    this.#waits.reserve(this, 0);
    const all = JOINABLE.get(this.#waits);
    if (all?.get(this.#key) === this) all.delete(this.#key);
  }
}
