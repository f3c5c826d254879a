// A node checks a request against its state, and another entry can change that state before the request takes effect.
import { describe, expect, it, jest } from '@jest/globals';
import { type V1Endpoint, type V1EndpointName, v1Endpoints } from '@rrmq/contract';
import { problemCodesOf } from '@rrmq/contract/internal';
import type { TopicSettings } from '@rrmq/queue';
import { type Change, beginRestore, commits, overtake } from './support/overtaking.ts';
import { sampleRequests } from './support/sample-requests.ts';
import { type Trial, attempt } from './support/trial.ts';

const topic = 'orders';

const setsLimits =
  (limits: Partial<TopicSettings['limits']>): Change =>
  (group) => {
    const { settings } = group.machine.topic(topic) ?? {};
    if (settings)
      void group.run({
        kind: 'update-topic',
        topic,
        settings: { ...settings, limits: { ...settings.limits, ...limits } },
      });
  };

const CLUSTER_CHANGES: Record<string, Change> = {
  'a restore begins': beginRestore,
  'the leadership moves': (group) => group.follow(),
};

/** Only writes get these changes, because a read sees either all of a change or none of it. */
const CHANGES: Record<string, Change> = {
  'its topic is deleted': commits({ kind: 'delete-topic', topic }),
  'its topic is replaced': commits(
    { kind: 'delete-topic', topic },
    { kind: 'create-topic', topic },
  ),
  'its topic is purged': commits({ kind: 'purge', topic, state: 'all' }),
  'its topic is paused': commits({ kind: 'pause-topic', topic, publishing: true, receiving: true }),
  'its topic becomes full': setsLimits({ maxBytes: 1 }),
  'its topic limits the size of messages': setsLimits({ maxMessageBytes: 1 }),
  'its other topics and its schedule are deleted': commits(
    { kind: 'delete-topic', topic: 'source' },
    { kind: 'delete-topic', topic: 'target' },
    { kind: 'delete-schedule', name: 'orders' },
  ),
  'another request takes its idempotency key': commits({
    kind: 'once',
    key: 'k',
    command: { kind: 'purge', topic, state: 'leased' },
  }),
  'two days pass': (group) => {
    group.nowMs += 2 * 86_400_000;
    void group.run({ kind: 'advance' });
  },
  'the disk fills up': (group) => void (group.behaviour = 'disk-full'),
};

const withDelayed: Trial = {
  prepare: (node) => node.call('POST', '/v1/topics/orders/messages', { body: 1, delayMs: 1000 }),
};

const BULK_ACTIONS: readonly Trial[] = [
  { ...withDelayed, body: { action: 'delete', state: 'delayed' } },
  { ...withDelayed, body: { action: 'reject', state: 'delayed' } },
  { ...withDelayed, body: { action: 'run-now', state: 'delayed' } },
  { ...sampleRequests.getResults, body: { action: 'replay', state: 'completed' } },
];

/** These requests stay open until the test ends them, and a restore retries for minutes. */
const UNENDING = ['streamMessages', 'clusterEvents', 'watchCluster', 'restoreBackup'];

const samples = [
  ...Object.entries(sampleRequests).filter(([name]) => !UNENDING.includes(name)),
  ...BULK_ACTIONS.flatMap((trial) => [
    ['changeMessages', trial],
    ['changeAllTopics', trial],
  ]),
] as [V1EndpointName, Trial][];

const requests = samples.flatMap(([name, usual]) => {
  const { parameters = [] }: V1Endpoint = v1Endpoints[name];
  const variants: Trial[] = [
    {},
    ...(parameters.includes('idempotencyKey') ? [{ headers: { 'Idempotency-Key': 'k' } }] : []),
    ...(parameters.includes('dryRun') ? [{ query: 'dryRun=true' }] : []),
  ];
  return variants.map((variant) => [name, variant, usual] as const);
});

/** Returns how many reads and proposals an undisturbed request makes. */
async function countOperations(
  name: V1EndpointName,
  usual: Trial,
  variant: Trial,
): Promise<number> {
  let spies: { mock: { calls: unknown[] } }[] = [];
  await attempt(name, usual, {
    ...variant,
    prepare: ({ group }) => (spies = [jest.spyOn(group, 'read'), jest.spyOn(group, 'propose')]),
  });
  return spies.flatMap(({ mock }) => mock.calls).length;
}

describe('a request that another change overtakes', () => {
  it.each(requests)('gets only documented errors from %s with %j', async (name, variant, usual) => {
    const documented: string[] = problemCodesOf(name).filter((code) => code !== 'internal-error');
    const isRead = v1Endpoints[name].method === 'GET' || variant.query !== undefined;
    const changes = Object.entries(isRead ? CLUSTER_CHANGES : { ...CLUSTER_CHANGES, ...CHANGES });
    const others: string[] = [];
    for (let skipped = await countOperations(name, usual, variant); skipped-- > 0;)
      for (const [text, change] of changes) {
        const { status, text: body } = await attempt(name, usual, {
          ...variant,
          prepare: ({ group }) => overtake(group, change, skipped),
        });
        const { code } = status < 300 ? {} : (JSON.parse(body) as { code?: string });
        if (code !== undefined && !documented.includes(code)) others.push(`${code} when ${text}`);
      }
    expect(others).toEqual([]);
  });
});
