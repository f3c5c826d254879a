import { MESSAGES_PER_COMMAND_MAX, RECEIVE_BYTES_MAX } from '../limits.ts';
import { type Message, metaOf } from '../message/message.ts';
import type { PeekPage, PeekRange, PeekedMessage } from '../queue-view.ts';
import type { DeadLetter } from './dead-letters.ts';
import type { DeliveryHistory } from './delivery-history.ts';
import { leaseEnd } from './leases.ts';
import type { QueueState } from './queue-state.ts';
import type { Topic } from './topic.ts';

/** What times depend on. */
type Clocks = Pick<QueueState, 'gapMs' | 'steppedMs' | 'aheadMs'>;

/** Looks at messages of a topic, by ascending sequence. Nothing changes. */
export function peekTopic(topic: Topic, range: PeekRange, clocks: Clocks): PeekPage {
  const messages: PeekedMessage[] = [];
  const limit = Math.min(range.limit, MESSAGES_PER_COMMAND_MAX);
  const look = lookerAt(topic, range, clocks);
  let { after } = range;
  let bytes = 0;
  for (let looked = 0; looked < MESSAGES_PER_COMMAND_MAX; looked += 1) {
    if (messages.length >= limit || bytes >= RECEIVE_BYTES_MAX) return { messages, next: after };
    const peeked = look(after);
    if (peeked === undefined) return { messages, next: undefined };
    after = peeked.message.sequence;
    bytes += peeked.message.body.length;
    if (peeked.state === range.state) messages.push(peeked);
  }
  return { messages, next: after };
}

export function peekMessage(
  topic: Topic,
  sequence: number,
  clocks: Clocks,
): PeekedMessage | undefined {
  const message = topic.live.find(sequence)?.read();
  if (message !== undefined) return peekLive(topic, message, clocks);
  const letter = topic.dead.find(sequence);
  return letter && peekDead(letter);
}

/** Finds the next message behind a sequence that is in the state, or may be; asked for in ascending order. */
function lookerAt(
  topic: Topic,
  { state, after: start }: PeekRange,
  clocks: Clocks,
): (after: number) => PeekedMessage | undefined {
  if (state !== 'leased') return (after) => nextPeeked(topic, { state, after }, clocks);
  // Leases stand in no order: they are sorted once for a page, not searched for each message.
  const sequences = topic.leases.above(start, MESSAGES_PER_COMMAND_MAX)[Symbol.iterator]();
  return () => {
    const next = sequences.next();
    return next.done === true ? undefined : peekMessage(topic, next.value, clocks);
  };
}

interface Looking {
  readonly state: Exclude<PeekRange['state'], 'leased'>;
  readonly after: number;
}

function nextPeeked(
  topic: Topic,
  { state, after }: Looking,
  clocks: Clocks,
): PeekedMessage | undefined {
  const { dead, delayed, live, lastSequence } = topic;
  switch (state) {
    case 'dead': {
      const letter = dead.after(after);
      return letter && peekDead(letter);
    }
    case 'delayed': {
      const sequence = delayed.after(after);
      return sequence === undefined ? undefined : peekMessage(topic, sequence, clocks);
    }
    case 'ready': {
      const message = live.first(after + 1, lastSequence)?.read();
      return message && peekLive(topic, message, clocks);
    }
    default:
      return state satisfies never;
  }
}

function peekLive(topic: Topic, message: Message, clocks: Clocks): PeekedMessage {
  const { sequence } = message;
  const lease = topic.leases.get(sequence);
  if (lease !== undefined) {
    const until = leaseEnd(lease, clocks.gapMs) + clocks.steppedMs;
    return { message, state: 'leased', ...told(lease.history), until, death };
  }
  const row = topic.delayed.find(sequence);
  if (row !== undefined) {
    const until = row.until + (row.byClock ? clocks.aheadMs : 0);
    return { message, state: 'delayed', ...told(row.history), until, death };
  }
  const history = topic.ready.historyOf(metaOf(message));
  return { message, state: 'ready', ...told(history), until: undefined, death };
}

const death = undefined;

const told = ({ deliveries, failures, events: history }: DeliveryHistory) => ({
  deliveries,
  failures,
  history,
});

function peekDead(letter: DeadLetter): PeekedMessage {
  return {
    message: letter.message,
    state: 'dead',
    ...told(letter.history),
    until: undefined,
    death: letter.death,
  };
}
