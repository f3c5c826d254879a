import type { V1BodyOf } from '@rrmq/contract';
import type { Wait } from '../../node/outcome-waits.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { type Reader, TOO_MANY_WAITS } from '../../request/long-polls.ts';
import { whenFresh } from '../../request/reads.ts';
import { encodeEvent } from '../../wire/event-stream.ts';
import { flowReader } from '../flows/flow-lookup.ts';
import { Feed, type Source } from './feed.ts';
import { jobReader } from './job-readers.ts';

type Reference = V1BodyOf<'waitForMany'>['waits'][number];

/** This many characters of a topic name and an ID can take as much memory as the rest of a wait. */
export const TARGET_LENGTH = 512;

const costOf = ({ topic = '', id }: Reference): number =>
  1 + Math.floor((topic.length + id.length) / TARGET_LENGTH);

/** Streams the outcomes of jobs and flows. The waits are charged before the read barrier, at which a burst would pile up. */
export function waitForMany(call: Call, input: Input<'waitForMany'>): MaybeReply {
  const { waits } = input.body;
  const cost = waits.reduce((sum, each) => sum + costOf(each), 0);
  // An open connection would keep the parsed body in memory, with the waits that were refused or have ended.
  call.content = undefined;
  if (call.isDone) return undefined;
  if (!call.node.outcomeWaits.reserve(call, cost)) return TOO_MANY_WAITS;
  const open = releasedWhenDone(call);
  return whenFresh(call, input, () => {
    call.respond(call.recheckAccess());
    const feed = Feed.open(call);
    if (feed === undefined) return;
    const request = { call, feed, open, cost };
    for (const [index, reference] of waits.splice(0).entries())
      open.add(new OutcomeWait(request, index, reference));
    for (const wait of open) wait.wake();
  });
}

/** Returns a set whose waits are removed, together with their charge, when the request ends. */
function releasedWhenDone(call: Call): Set<Wait> {
  const { outcomeWaits } = call.node;
  const open = new Set<Wait>();
  call.onDone(() => {
    for (const wait of open) outcomeWaits.remove(wait);
    open.clear();
    outcomeWaits.reserve(call, 0);
  });
  return open;
}

interface WaitingRequest {
  readonly call: Call;
  readonly feed: Feed;
  readonly open: Set<Wait>;
  /** The charge for the waits that are still open. */
  cost: number;
}

class OutcomeWait implements Wait, Source {
  readonly seesChanges = false;
  readonly group: string | undefined;
  readonly #request: WaitingRequest;
  readonly #index: number;
  readonly #cost: number;
  readonly #field: 'job' | 'flow';
  readonly #read: Reader;

  constructor(request: WaitingRequest, index: number, reference: Reference) {
    const [{ call }, { topic, id }] = [request, reference];
    this.group = topic;
    this.#request = request;
    this.#index = index;
    this.#cost = costOf(reference);
    this.#field = topic === undefined ? 'flow' : 'job';
    this.#read =
      topic === undefined ? flowReader(call, id, 'wait') : jobReader(call, topic, id, true);
  }

  wake(): void {
    this.#request.feed.request(this);
  }

  report(): void {
    const { call, feed, open } = this.#request;
    const { outcomeWaits } = call.node;
    const reading = this.#read();
    if (!(reading instanceof ErrorReply || reading.isFinished))
      return outcomeWaits.watch(this, reading.targets);
    const json = reading instanceof ErrorReply ? reading : reading.toJson();
    const [field, body] = json instanceof ErrorReply ? ['error', json.body] : [this.#field, json];
    if (!feed.send(this, encodeEvent('outcome', `{"index":${this.#index},"${field}":`, body, '}')))
      return undefined;
    outcomeWaits.remove(this);
    open.delete(this);
    this.#request.cost -= this.#cost;
    outcomeWaits.reserve(call, this.#request.cost);
    return open.size === 0 ? feed.end() : undefined;
  }
}
