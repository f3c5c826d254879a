import { NotInLog } from '@rrmq/raft';
import type { Wait } from '../../node/outcome-waits.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call } from '../../request/call.ts';
import { admitWaiter } from '../../request/long-polls.ts';
import { REPLACED } from '../../request/reads.ts';
import { EventStream } from '../../wire/event-stream.ts';
import { LARGE_RESPONSE_BYTES_MIN } from '../../wire/slow-clients/send-queues.ts';

/** How often a stream sends a keep-alive, checks that its node still has a leader, and retries its large events. */
const CHECK_MS = 500;

/** A stream that opens while this many requests are waiting uses the longer interval, to bound the node's CPU time. */
const BUSY_REQUESTS_MIN = 1000;
const BUSY_CHECK_MS = 2000;

/** How long a stream waits for an election. */
const LEADERLESS_MS_MAX = 1000;

/** After this long, a stream lets the other waiting requests go first. */
const TURN_MS = 1;

const CUT_OFF = new ErrorReply(
  'no-leader',
  'This node has lost contact with the leader, so it cannot report changes. Send the request to another node.',
);

/** A job, a flow or an output that a stream reports on. */
export interface Source {
  /** The group in the `ReadPacer` that rests after a slow report. */
  readonly group?: string | undefined;
  /** Reads the current state, and sends an event if there is one. */
  report(): void;
}

/** The event stream of one request. It never queues events, but asks its sources whenever its client can take more data. */
export class Feed implements Wait {
  readonly seesChanges = false;
  readonly #call: Call;
  readonly #events: EventStream;
  readonly #due = new Set<Source>();
  /** The sources whose events did not fit into the node's send budget, with those events, which watchers may share. */
  readonly #blocked = new Map<Source, WeakRef<Buffer>>();
  /** The sources that are due once their group has rested. */
  readonly #resting = new Set<Source>();
  readonly #check: NodeJS.Timeout;
  #leaderlessMs = 0;
  #isOver = false;

  /** Starts the response. Returns `undefined` if the request has been rejected or its client is gone. */
  static open(call: Call): Feed | undefined {
    if (call.isDone) return undefined;
    const leave = admitWaiter(call, (why) => feed.end(why));
    if (leave instanceof ErrorReply) {
      call.respond(leave);
      return undefined;
    }
    const feed = new Feed(call);
    call.onDone(leave);
    return feed;
  }

  private constructor(call: Call) {
    this.#call = call;
    this.#events = new EventStream(call.response, call.node);
    const checkMs = call.node.outcomeWaits.count < BUSY_REQUESTS_MIN ? CHECK_MS : BUSY_CHECK_MS;
    this.#events.write(`:keep-alive ${checkMs}\n\n`);
    this.#check = setInterval(() => this.#runChecks(checkMs), checkMs);
    call.onDone(() => this.#release());
  }

  /** Asks a source to report as soon as the client can take more data. */
  request(source: Source): void {
    this.#blocked.delete(source);
    this.#retry(source);
  }

  wake(): void {
    const untilMs = performance.now() + TURN_MS;
    try {
      for (const source of this.#due) {
        if (this.#events.backlogBytes >= LARGE_RESPONSE_BYTES_MIN) return;
        this.#due.delete(source);
        if (!this.#isStillBlocked(source)) this.#report(source);
        if (performance.now() >= untilMs) break;
      }
      this.#resume();
    } catch (error) {
      if (!(error instanceof NotInLog)) throw error;
      this.end(REPLACED);
    }
  }

  /** Sends an event. Returns false if the node has no room for it, in which case the source is asked again later. */
  send(source: Source, event: Buffer): boolean {
    const fits = this.#call.node.sendBudget.admitsRead(event);
    if (fits) this.#events.write(event, this.#resume);
    else this.#blocked.set(source, new WeakRef(event));
    return fits;
  }

  /** Ends the stream with an error, or else with a `done` event that has `data`. */
  end(why?: ErrorReply, data: object = {}): void {
    if (this.#isOver) return;
    this.#release();
    if (why === undefined) this.#events.send('done', JSON.stringify(data));
    this.#events.end(why);
  }

  #report(source: Source): void {
    const { readPacer } = this.#call.node;
    const { group } = source;
    if (this.#resting.has(source)) return;
    if (group !== undefined && readPacer.isResting(group)) {
      this.#resting.add(source);
      return readPacer.run(() => {
        this.#resting.delete(source);
        this.#retry(source);
      }, group);
    }
    this.#blocked.delete(source);
    const startMs = performance.now();
    source.report();
    readPacer.noteRead(group, performance.now() - startMs);
  }

  #retry(source: Source): void {
    if (this.#isOver) return;
    this.#due.add(source);
    this.#resume();
  }

  readonly #resume = (): void => {
    if (this.#due.size > 0) this.#call.node.outcomeWaits.schedule(this);
  };

  #runChecks(checkMs: number): void {
    const { group, sendBudget } = this.#call.node;
    const hasLeader = group.status().leader !== undefined;
    if (hasLeader || this.#leaderlessMs < LEADERLESS_MS_MAX) this.#events.keepAlive();
    else this.end(CUT_OFF);
    this.#leaderlessMs = hasLeader ? 0 : this.#leaderlessMs + checkMs;
    if (sendBudget.admitsLargeReads) for (const source of this.#blocked.keys()) this.#retry(source);
  }

  /** Another stream may have taken the room since the check. The source would then read a large result in vain. */
  #isStillBlocked(source: Source): boolean {
    const blocked = this.#blocked.get(source);
    const { sendBudget } = this.#call.node;
    if (blocked === undefined || sendBudget.admitsLargeReads) return false;
    const event = blocked.deref();
    return event === undefined || !sendBudget.admitsRead(event);
  }

  #release(): void {
    this.#isOver = true;
    clearInterval(this.#check);
    this.#due.clear();
  }
}
