import type { FlowBody } from '@rrmq/contract/internal';
import { type Action, type Actor, remember } from './actor.ts';
import {
  KEYS,
  newJob,
  recordFailure,
  someContent,
  someDedupId,
  someOptions,
} from './publishing.ts';

async function publishFlow(actor: Actor): Promise<void> {
  const { ledger, flows, messages } = actor.era;
  const steps = actor.times(1, 5, (position) => {
    const topic = actor.topic();
    const runAnyway = position > 0 && actor.random.chance(0.25);
    const name = `${runAnyway ? 'anyway' : 'step'}-${position}`;
    return { name, topic, runAnyway, job: newJob(actor, topic) };
  });
  const bodies = steps.map(({ job, runAnyway, ...step }, position) => {
    const earlier = steps.slice(0, position).filter(() => runAnyway || actor.random.chance(0.6));
    return {
      ...step,
      ...someContent(actor, job),
      ...someOptions(actor, job),
      ...(earlier.length > 0 && { after: earlier.map(({ name }) => name) }),
      ...(runAnyway && { runAnyway }),
    };
  });
  const outcome = await actor.call('publishFlow', {
    body: {
      messages: bodies,
      ...someDedupId(actor),
      ...actor.maybe(0.3, { name: 'checkout', key: actor.random.pick(KEYS) }),
      ...actor.maybe(0.3, { retentionMs: actor.random.pick([0, 1_000]) }),
    },
  });
  recordFailure(
    actor,
    steps.map(({ job }) => job),
    outcome,
  );
  if (outcome.body === undefined) return;
  if (outcome.body.duplicate) {
    if (!outcome.isUncertain) for (const { job } of steps) ledger.refused(job.tag);
    return;
  }
  remember(flows, outcome.body.id);
  for (const [position, { topic, id }] of outcome.body.messages.entries()) {
    const tag = steps[position]?.job.tag ?? '';
    ledger.published(tag, id);
    remember(messages, { topic, id, tag });
  }
}

async function readFlow(actor: Actor): Promise<void> {
  const id = actor.oneOf(actor.era.flows);
  if (id === undefined) return;
  const query = { ...actor.maybe(0.2, { waitMs: 100 }) };
  const { body, sentAt } = await actor.call('getFlow', { params: { id }, query });
  if (body !== undefined) actor.era.ledger.checkFlow(body, sentAt);
  await actor.call('getFlowStep', { params: { id, step: 'step-0' } });
}

async function cancelFlow(actor: Actor): Promise<void> {
  const id = actor.oneOf(actor.era.flows);
  if (id === undefined) return;
  const { body } = await actor.call('cancelFlow', { params: { id } });
  if (body !== undefined && body.cancelled > 0) actor.era.ledger.cancelledFlow(id);
}

async function watchFlow(actor: Actor): Promise<void> {
  const id = actor.oneOf(actor.era.flows);
  if (id === undefined) return;
  await actor.call('watchFlow', {
    params: { id },
    streamMs: 300,
    onEvent: (name, data, sentAt) => {
      if (name === 'change') actor.era.ledger.checkFlow(data as FlowBody, sentAt);
      return true;
    },
  });
}

export const FLOWS: readonly Action[] = [
  { weight: 15, run: publishFlow },
  { weight: 8, run: readFlow },
  { weight: 3, run: watchFlow },
  { weight: 3, run: cancelFlow, isLossy: true },
];
