import type { FlowBody, FlowPublished } from '@rrmq/contract/internal';
import { type Action, type Actor, remember } from './actor.ts';
import {
  KEYS,
  newJob,
  recordFailure,
  someContent,
  someDedupId,
  someOptions,
} from './publishing.ts';

function someFlow(actor: Actor) {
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
  const body = {
    messages: bodies,
    ...someDedupId(actor),
    ...actor.maybe(0.3, { name: 'checkout', key: actor.random.pick(KEYS) }),
    ...actor.maybe(0.3, { retentionMs: actor.random.pick([0, 1_000]) }),
  };
  return { jobs: steps.map(({ job }) => job), body };
}

function recordFlow(
  actor: Actor,
  jobs: readonly { readonly tag: string }[],
  published: FlowPublished,
  isUncertain: boolean,
): void {
  const { ledger, flows, messages } = actor.era;
  if (published.duplicate) {
    if (!isUncertain) for (const { tag } of jobs) ledger.refused(tag);
    return;
  }
  remember(flows, published.id);
  for (const [position, { topic, id }] of published.messages.entries()) {
    const tag = jobs[position]?.tag ?? '';
    ledger.published(tag, id);
    remember(messages, { topic, id, tag });
  }
}

async function publishFlow(actor: Actor): Promise<void> {
  const { jobs, body } = someFlow(actor);
  const outcome = await actor.call('publishFlow', { body });
  recordFailure(actor, jobs, outcome);
  if (outcome.body !== undefined) recordFlow(actor, jobs, outcome.body, outcome.isUncertain);
}

async function publishFlowBatch(actor: Actor): Promise<void> {
  const flows = actor.times(2, 3, () => someFlow(actor));
  const outcome = await actor.call('publishFlowBatch', {
    body: { flows: flows.map(({ body }) => body) },
  });
  for (const [at, { jobs }] of flows.entries()) {
    recordFailure(actor, jobs, outcome);
    const { published, error } = outcome.body?.flows[at] ?? {};
    if (published !== undefined) recordFlow(actor, jobs, published, outcome.isUncertain);
    if (error !== undefined && !outcome.isUncertain)
      for (const { tag } of jobs) actor.era.ledger.refused(tag);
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
  { weight: 11, run: publishFlow },
  { weight: 3, run: publishFlowBatch },
  { weight: 8, run: readFlow },
  { weight: 3, run: watchFlow },
  { weight: 3, run: cancelFlow, isLossy: true },
];
