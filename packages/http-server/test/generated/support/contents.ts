import type { MessageState, QueueView } from '@rrmq/queue';
import type { OutputEvent, PeekedMessage } from '@rrmq/queue/internal';

/** The messages of all topics by message ID, with the name of each message's topic. */
export type Listing = ReadonlyMap<string, PeekedMessage & { readonly topic: string }>;

export function listMessages(queue: QueueView): Listing {
  const listing = new Map<string, PeekedMessage & { readonly topic: string }>();
  for (const { name: topic, number } of queue.topicsAfter(0)) {
    for (const peeked of [...peekAll(queue, topic, 'all'), ...peekAll(queue, topic, 'completed')])
      listing.set(`${number}-${peeked.message.sequence}`, { ...peeked, topic });
  }
  return listing;
}

function peekAll(queue: QueueView, topic: string, state: MessageState | 'all'): PeekedMessage[] {
  const all: PeekedMessage[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const page = queue.peek(topic, { state, after, limit: 1000 });
    all.push(...(page?.messages ?? []));
    after = page?.next;
  }
  return all;
}

export function listOutput({ outputs }: QueueView, flow: number): OutputEvent[] {
  const all: OutputEvent[] = [];
  for (let page = 0; ; page++) {
    const { events = [], isLast = true } = outputs.read(flow, { page, index: 0 }) ?? {};
    all.push(...events);
    if (isLast) return all;
  }
}

/** Returns everything that clients can read from a machine, as lines of text that are equal on all replicas. */
export function describeContents(queue: QueueView): string[] {
  const topics = queue.topics().map((topic) => ({
    ...queue.topic(topic),
    stats: queue.stats(topic),
    available: queue.available(topic),
    ongoing: queue.ongoing(topic),
    moves: queue.moves(topic),
    subscriptions: queue.subscriptions(topic),
  }));
  // The cursor of a completed message depends on how the store has packed the messages.
  const messages = [...listMessages(queue).values()].map((each) => ({ ...each, cursor: 0 }));
  const flows = [...queue.flows.before(Infinity)].map((flow) => ({
    ...flow,
    output: [queue.outputs.find(flow.number), listOutput(queue, flow.number)],
    unreadSignals: queue.flows.unreadSignals(flow.number),
    steps: queue.flows.positions(flow.number).map((position) => ({
      ...queue.flows.step(flow.number, position),
      result: queue.flows.result(flow.number, position),
    })),
  }));
  const { tokens, schedules } = queue;
  const rest = { nextDue: queue.nextDue(), flows: queue.flows.counts, required: tokens.required };
  return [...topics, ...messages, ...flows, ...schedules.after(''), ...tokens.list(), rest].map(
    describe,
  );
}

/** Returns text that depends neither on the order of fields nor on fields that are `undefined`. */
export function describe(value: unknown): string {
  if (Buffer.isBuffer(value)) return `<${value.toString('latin1')}>`;
  if (typeof value !== 'object' || value === null) return String(value);
  if (Symbol.iterator in value)
    return `[${Array.from(value as Iterable<unknown>, describe).join(', ')}]`;
  const fields = Object.entries(value).flatMap(([name, field]) =>
    field === undefined ? [] : [`${name}: ${describe(field)}`],
  );
  return `{${fields.toSorted().join(', ')}}`;
}
