import { has } from '@rrmq/contract/features';
import { type QueueView, defaultTopicSettings } from '@rrmq/queue';
import type { PlainCommand } from '@rrmq/queue/internal';
import { DURABLE_TOPICS } from '../durable-topics.ts';
import { type Client, requireResult } from './client.ts';
import { JobMessages, repeat } from './job-client.ts';

const [PARENTS, CHILDREN] = DURABLE_TOPICS;

const ADMIN_THINK_MS = 80;

const EXPECTED_ERRORS = [
  'duplicate-of-dead-letter',
  'topic-exists',
  'unknown-message',
  'unknown-flow',
  'signal-too-late',
  'in-progress',
  'unknown-step',
] as const;

const SETTINGS = {
  ...defaultTopicSettings,
  leaseMs: 1_000,
  maxFailures: 2,
  backoff: { initialMs: 20, maxMs: 50 },
  dedupMs: 300,
  retention: { maxMessages: 5 },
};

/** Returns a flow whose last step must wait for the delayed branch, even if the other branch fails. */
function flowOf({ random }: Client, messages: JobMessages): PlainCommand {
  const steps = [[], [], [0, 1], [2]].map((after, at) => ({
    name: `step-${at}`,
    topic: CHILDREN,
    after,
    runAnyway: at === 3,
    message: { ...messages.plain(), ...(at % 3 > 0 && { delayMs: 600 / at }) },
  }));
  return {
    kind: 'publish-flow',
    steps,
    retentionMs: 60_000,
    identity: { name: 'import', key: 'ann', dedupId: `flow-${random.between(1, 3)}` },
  };
}

/** Starts a client that publishes jobs and flows, and signals, redrives and cancels them. */
export function startDurableAdmin(client: Client): void {
  const { random } = client;
  const messages = new JobMessages(client);
  const newPayload = (): Buffer => Buffer.from(`${random.between(1, 1_000_000)}`);
  const commandFor = (view: QueueView): PlainCommand => {
    const missing = DURABLE_TOPICS.find((each) => !view.has(each));
    if (missing !== undefined) return { kind: 'create-topic', topic: missing, settings: SETTINGS };
    const place = { topic: PARENTS, topicNumber: view.topic(PARENTS)?.number ?? 1 };
    const sequence = Math.max(view.lastSequence(PARENTS) - random.between(0, 5), 1);
    if (random.chance(0.3))
      return { kind: 'signal', ...place, sequence, name: 'approved', payload: newPayload() };
    const dead = view.peek(PARENTS, { state: 'dead', after: 0, limit: 2 })?.messages ?? [];
    if (dead.length > 0 && random.chance(0.2)) return { kind: 'redrive', topic: CHILDREN };
    if (dead.length > 0 && has(view, 'stepReruns') && random.chance(0.2))
      return {
        kind: 'redrive',
        topic: PARENTS,
        sequences: dead.map(({ message }) => message.sequence),
        fromStep: random.pick(['split', 'page', 'charge', 'approved']),
      };
    if (random.chance(0.25))
      return {
        kind: 'redrive',
        topic: random.pick(DURABLE_TOPICS),
        ...(random.chance(0.4) && { to: CHILDREN }),
      };
    if (random.chance(0.15))
      return { kind: 'remove', ...place, sequences: [sequence], state: 'all', mustExist: true };
    if (random.chance(0.3)) return flowOf(client, messages);
    const [newest] = random.chance(0.7)
      ? view.flows.findBy('key', 'ann')
      : view.flows.before(Infinity);
    if (newest && random.chance(0.2)) return { kind: 'cancel-flow', flow: newest.number };
    const message = {
      ...messages.plain(),
      ...(random.chance(0.3) && { key: 'ann' }),
      ...(random.chance(0.6) && { dedupId: `id-${random.between(1, 4)}` }),
    };
    return { kind: 'publish', topic: PARENTS, producer: undefined, messages: [message] };
  };
  repeat(client, ADMIN_THINK_MS, (view, done) => {
    if (!has(view, 'durableSteps')) return done();
    const command = commandFor(view);
    return client.retry(client.once(command), (result) => {
      requireResult(command.kind, result, EXPECTED_ERRORS);
      // A second payload is a spare for a first one that turns out to be invalid.
      if (command.kind === 'signal' && result.ok && random.chance(0.7))
        client.retry({ ...command, payload: newPayload() }, done);
      else done();
    });
  });
}
