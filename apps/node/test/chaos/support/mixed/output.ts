import { PATIENCE_MS } from '@rrmq/test-support/until';
import type { Action, Actor, Era } from './actor.ts';
import type { Request } from './api.ts';
import { resultOf } from './bodies.ts';
import { plainAck, receive, settle, settleOne } from './consuming.ts';
import { type Delivery, type KnownMessage, jobIdOf, topicNumberOf } from './ledger.ts';
import type { OutputEvent } from './output-ledger.ts';

type Target = Omit<KnownMessage, 'tag'>;

/** Emits values in a few requests that overlap, as if some responses had been lost. */
export async function emit(actor: Actor, delivery: Delivery): Promise<void> {
  const { random, era } = actor;
  const { topic, id, token } = delivery;
  // Each topic has its own step names.
  const step = `draft in topic ${topicNumberOf(token)}`;
  for (let left = random.between(1, 2), count = 0; left > 0; left--) {
    const offset = random.between(0, count);
    const events = actor.times(1, 8, (index) => ({
      value: { job: jobIdOf(delivery), token, offset: offset + index },
      ...actor.maybe(0.3, { step }),
    }));
    const { body } = await actor.call('appendOutput', {
      params: { topic },
      body: { jobs: [{ token, offset, events }] },
      isRepeatable: true,
    });
    const status = body?.jobs[0]?.status;
    if (status === 'offset-gap')
      era.history.violate('stored output is kept', `${id} has a gap before ${offset}.`, [id]);
    if (status !== 'stored') return;
    for (const { value } of events) era.ledger.output.stored(value);
    count = offset + events.length;
  }
}

/**
 * Reads from a random node, and checks each event. The request must skip `start` events. The reader has the admin token,
 * because a scoped token does not see all events.
 */
async function read({ api, ledger }: Era, target: Target, start: number, request: Request) {
  const { topic, id } = target;
  const job = jobIdOf(target);
  const seen = { position: start, hasCompleted: false };
  const { code } = await api.call('readOutput', {
    params: { topic, id },
    streamMs: PATIENCE_MS,
    ...request,
    onEvent: (name, data, sentAt) => {
      const { cursor, at: _, ...event } = data as OutputEvent & { cursor?: string; at?: string };
      if (cursor !== undefined)
        ledger.output.read(job, seen.position++, { ...event, name }, cursor);
      seen.hasCompleted = (data as { state?: string }).state === 'completed';
      if (name === 'done') ledger.output.ended(job, seen.position, sentAt);
      return request.onEvent?.(name, data, sentAt) ?? true;
    },
  });
  return { ...seen, code };
}

/** Continues after a cursor that any reader has received from any node. */
async function readFromCursor(actor: Actor, target: Target): Promise<void> {
  const { random, era } = actor;
  const cursors = era.ledger.output.listCursors(jobIdOf(target));
  const position = random.between(0, cursors.length);
  const after = cursors[position - 1];
  const query = { follow: false };
  if (after === undefined) {
    await read(era, target, 0, { query });
    return;
  }
  const { code } = await read(
    era,
    target,
    position,
    random.chance(0.5)
      ? { query: { ...query, after } }
      : { query, headers: { 'last-event-id': after } },
  );
  // A moved job can have left the topic in which the reader saw it.
  if (code === 'stale-cursor' && target.originalId === undefined && !era.isLossy)
    era.history.violate('a cursor works on every node', `${after} is stale.`, [target.id]);
}

/** Checks the whole output of a job that exists, and that a restore has invalidated its cursors. */
export async function auditOutput(era: Era, target: Target): Promise<void> {
  const { api, history, ledger } = era;
  const { topic, id } = target;
  if (!ledger.output.has(jobIdOf(target))) return;
  const request = { params: { topic, id }, query: { follow: false } };
  const { code } = await read(era, target, 0, request);
  // A timer may have removed the job since it was listed.
  if (code !== undefined && (await api.call('getMessage', { params: request.params })).body)
    history.violate('stored output is kept', `${id} exists, but a read fails with ${code}.`, [id]);
  const after = ledger.output.findStaleCursor(jobIdOf(target));
  if (after === undefined) return;
  if ((await api.call('readOutput', { ...request, query: { after } })).code !== 'stale-cursor')
    history.violate('a restore invalidates cursors', `${after} is not stale.`, [id]);
}

const receiveOne = (actor: Actor): Promise<Delivery[]> =>
  receive(actor, actor.topic(), { body: { max: 1, leaseMs: 2_000 } });

/** Emits and acks while a reader is connected. Unless its stream breaks, it must get everything, whatever the retention is. */
async function follow(actor: Actor): Promise<void> {
  const { ledger, history } = actor.era;
  const [delivery] = await receiveOne(actor);
  if (delivery === undefined) return;
  const { topic, id, tag } = delivery;
  let ackedAtMs = Infinity;
  const { position, hasCompleted } = await read(actor.era, delivery, 0, {
    onEvent: async (name) => {
      if (name !== 'job') return true;
      await emit(actor, delivery);
      await settle(actor, topic, [{ ...plainAck(delivery), options: { result: resultOf(tag) } }]);
      ackedAtMs = performance.now();
      return ledger.hasResult(delivery);
    },
  });
  if (hasCompleted) ledger.output.ended(jobIdOf(delivery), position, Infinity);
  else if (performance.now() - ackedAtMs > PATIENCE_MS / 2)
    history.violate('a reader ends with its job', `${id} was acked, but its reader waits.`, [id]);
  await readFromCursor(actor, delivery);
}

/** Emits while readers come and go, and then settles the job in any way. */
async function workWithOutput(actor: Actor): Promise<void> {
  for (const delivery of await receiveOne(actor)) {
    const { topic, id } = delivery;
    await actor.call('getOutputChecksums', { params: { topic, id } });
    await emit(actor, delivery);
    await Promise.all([emit(actor, delivery), readFromCursor(actor, delivery)]);
    await settleOne(actor, delivery);
    await readFromCursor(actor, delivery);
  }
}

/** Emits and reads for a delivery that may have expired or been settled. */
async function emitLate(actor: Actor): Promise<void> {
  const { held, ledger } = actor.era;
  const delivery = actor.oneOf(held.filter((each) => ledger.output.has(jobIdOf(each))));
  if (delivery !== undefined)
    await Promise.all([emit(actor, delivery), readFromCursor(actor, delivery)]);
}

export const OUTPUT: readonly Action[] = [
  { weight: 8, run: workWithOutput },
  { weight: 5, run: follow },
  { weight: 6, run: emitLate },
];
