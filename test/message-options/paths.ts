// The paths that a message option can take through RRMQ. Each path carries whatever options it is
// given, so a new option needs no change here.
import { until } from '@rrmq/test-support/until';
import type {
  Delivery,
  MessageFields,
  StoredMessage,
  Topic,
} from '../../packages/client/src/index.ts';
import { headers } from '../../packages/contract/src/index.ts';
import {
  fieldAt,
  optionHeaders,
  optionValues,
} from '../../packages/contract/src/internal/index.ts';
import type { Programs } from './programs.ts';

/** One run of a path, with two empty topics of its own. */
interface Trip extends Programs {
  readonly options: MessageFields;
  readonly source: Topic;
  readonly target: Topic;
}

/** Publishes a job with the trip's options, and resolves to the job as the end of the path shows it. */
export type Path = (trip: Trip) => Promise<object>;

const body = 'original';
const JSON_HEADERS = { 'Content-Type': 'application/json' };

const parse = (text: string): object => JSON.parse(text) as object;

async function findFirst(topic: Topic): Promise<StoredMessage | undefined> {
  for await (const job of topic.peek({ state: 'all' })) return job;
  return undefined;
}

const readFirst = (topic: Topic): Promise<StoredMessage> =>
  until(`topic "${topic.name}" has a job`, () => findFirst(topic));

const publish = async ({ source, options }: Trip): Promise<string> =>
  (await source.publish(body, options)).id;

/** Publishes the job, and ends its delay if it has one. */
async function publishReady(trip: Trip): Promise<string> {
  const id = await publish(trip);
  const { state } = await trip.source.message(id);
  if (state === 'delayed') await trip.source.change(id, { delayMs: 0 });
  return id;
}

async function receive(topic: Topic): Promise<Delivery> {
  const [job] = await topic.receive();
  if (job === undefined) throw new Error(`Topic "${topic.name}" has no ready job.`);
  return job;
}

async function deliver(trip: Trip): Promise<Delivery> {
  await publishReady(trip);
  return receive(trip.source);
}

async function complete(trip: Trip): Promise<string> {
  await trip.client.topics.update(trip.source.name, { retention: { completedMs: 3_600_000 } });
  const job = await deliver(trip);
  await job.ack();
  return job.id;
}

async function reject(trip: Trip): Promise<string> {
  const job = await deliver(trip);
  await job.reject('The test rejects this job.');
  return job.id;
}

async function importLines({ rrmq, target }: Trip, lines: string): Promise<object> {
  await rrmq(['publish', target.name, '--messages'], lines);
  return readFirst(target);
}

/** Creates a schedule that has the name of its topic. */
async function schedule({ client, source, options }: Trip): Promise<string> {
  const { name } = source;
  await client.schedules.put(name, { topic: name, cron: '@yearly', message: { body, ...options } });
  return name;
}

/** Formats a value as a header or a flag does. */
const toText = (value: unknown): string =>
  typeof value === 'object' && value !== null
    ? Object.entries(value)
        .map((entry) => entry.join('='))
        .join()
    : String(value);

function toHeaders(options: MessageFields): Record<string, string> {
  const result: Record<string, string> = {};
  for (const { name, path } of optionHeaders) {
    const value = fieldAt(options, path);
    if (value !== undefined) result[name] = toText(value);
  }
  for (const [name, value] of Object.entries(options.attributes ?? {}))
    result[headers.attributePrefix + name] = value;
  return result;
}

const toFlags = (options: MessageFields): string[] =>
  optionValues.flatMap(({ flag = '', path }) => {
    const [name] = /--[\w-]+/.exec(flag) ?? [];
    const value = fieldAt(options, path);
    if (name === undefined || value === undefined) return [];
    return value === true ? [name] : [name, toText(value) + (path.endsWith('Ms') ? 'ms' : '')];
  });

/** The paths by kind. All paths of a kind treat an option in the same way. */
export const PATHS = {
  read: {
    async 'topic.message()'(trip) {
      return trip.source.message(await publish(trip));
    },
    async 'topic.publishMany() and topic.peek()'({ source, options }) {
      await source.publishMany([{ body, ...options }]);
      return readFirst(source);
    },
    async 'rrmq show'(trip) {
      return parse(await trip.rrmq(['show', trip.source.name, await publish(trip), '-o', 'json']));
    },
  },
  headers: {
    async 'a publish with headers'({ http, source, options }) {
      await http(`topics/${source.name}/messages`, {
        method: 'POST',
        headers: { ...JSON_HEADERS, ...toHeaders(options) },
        body: JSON.stringify({ body }),
      });
      return readFirst(source);
    },
  },
  flags: {
    async 'rrmq publish with flags'({ rrmq, source, options }) {
      await rrmq(['publish', source.name, body, ...toFlags(options)]);
      return readFirst(source);
    },
  },
  followUp: {
    async 'job.publish()'({ source, target, options }) {
      await source.publish(body);
      const job = await receive(source);
      job.publish(target.name, body, options);
      await job.ack();
      return readFirst(target);
    },
  },
  child: {
    async 'job.call()'({ source, target, options }) {
      await source.publish(body);
      let failure: unknown;
      const consumer = source.consume(async (job) => {
        try {
          await job.call('child', target.name, body, options);
        } catch (error) {
          failure = error;
        }
      });
      return until('the job has called its child', () => {
        if (failure !== undefined) throw failure;
        return findFirst(target);
      }).finally(() => consumer.stop());
    },
  },
  step: {
    async 'flows.publish()'({ client, source, options }) {
      await client.flows.publish([{ ...options, name: 'step', topic: source.name, body }]);
      return readFirst(source);
    },
  },
  change: {
    async 'topic.change()'({ source, options }) {
      const { id } = await source.publish(body);
      await source.change(id, options);
      return source.message(id);
    },
  },
  replacement: {
    async 'a publish that replaces a job'({ source, options }) {
      const { dedupId = 'replaced' } = options;
      const unique = { dedupId, dedupUntil: 'started', onDuplicate: 'replace' } as const;
      const { id } = await source.publish(body, { ...unique, key: options.key });
      await source.publish(body, { ...unique, ...options });
      return source.message(id);
    },
  },
  delivery: {
    'topic.receive()': deliver,
    async 'a receive request'(trip) {
      await publishReady(trip);
      const init = { method: 'POST', headers: JSON_HEADERS, body: '{}' };
      const response = parse(await trip.http(`topics/${trip.source.name}/receive`, init));
      return fieldAt(response, 'messages.0') as object;
    },
    async 'rrmq receive'(trip) {
      await publishReady(trip);
      return parse(await trip.rrmq(['receive', trip.source.name, '-o', 'jsonl']));
    },
    async 'a read of a completed job'(trip) {
      return trip.source.message(await complete(trip));
    },
    async 'a read of a dead letter'(trip) {
      return trip.source.message(await reject(trip));
    },
  },
  schedule: {
    async 'schedules.get()'(trip) {
      return (await trip.client.schedules.get(await schedule(trip))).message;
    },
    async 'a run of a schedule'(trip) {
      const { id } = await trip.client.schedules.run(await schedule(trip));
      return trip.source.message(id);
    },
    async 'rrmq export and rrmq apply'(trip) {
      const { client, rrmq } = trip;
      const name = await schedule(trip);
      const exported = fieldAt(parse(await rrmq(['export', '-o', 'json'])), `schedules.${name}`);
      await client.schedules.delete(name);
      await rrmq(['apply', '--file', '-'], JSON.stringify({ schedules: { [name]: exported } }));
      return (await client.schedules.get(name)).message;
    },
    async "the dashboard's Edit dialog"(trip) {
      const name = await schedule(trip);
      await trip.dashboard.editSchedule(name, trip.source.name);
      return (await trip.client.schedules.get(name)).message;
    },
  },
  export: {
    async 'rrmq peek --export and an import'(trip) {
      await publish(trip);
      const args = ['peek', trip.source.name, '--state', 'all', '--export', '-'];
      return importLines(trip, await trip.rrmq(args));
    },
    async 'an export request and an import'(trip) {
      await publish(trip);
      return importLines(trip, await trip.http(`topics/${trip.source.name}/export?state=all`));
    },
    async "the dashboard's download and an import"(trip) {
      const id = await publish(trip);
      return importLines(trip, await trip.dashboard.download(trip.source.name, id));
    },
  },
  deliveryExport: {
    async 'rrmq receive and an import'(trip) {
      await publishReady(trip);
      return importLines(trip, await trip.rrmq(['receive', trip.source.name, '-o', 'jsonl']));
    },
  },
  edit: {
    async "the dashboard's Edit dialog"(trip) {
      const id = await publish(trip);
      await trip.dashboard.editJob(trip.source.name, id);
      return trip.source.message(id);
    },
  },
  republish: {
    async "the dashboard's Republish dialog"(trip) {
      await trip.dashboard.republish(trip.source.name, await publish(trip), trip.target.name);
      return readFirst(trip.target);
    },
  },
  sdkCopy: {
    async 'topic.publishMany() with a stored job'(trip) {
      await trip.target.publishMany([await trip.source.message(await publish(trip))]);
      return readFirst(trip.target);
    },
    async 'topic.publish() with a delivery as its options'(trip) {
      const job = await deliver(trip);
      await trip.target.publish(job.body, job);
      return readFirst(trip.target);
    },
  },
  replay: {
    async 'topic.replay()'(trip) {
      await trip.source.replay(await complete(trip), { to: trip.target.name });
      return readFirst(trip.target);
    },
  },
  move: {
    async 'deadLetters.redrive()'(trip) {
      await trip.source.deadLetters.redrive({ ids: [await reject(trip)], to: trip.target.name });
      return readFirst(trip.target);
    },
    async 'moves.start()'(trip) {
      await publishReady(trip);
      await trip.source.moves.start({ to: trip.target.name });
      return readFirst(trip.target);
    },
    async deadLetterTo(trip) {
      const { client, source, target } = trip;
      await client.topics.update(source.name, { deadLetterTo: { topic: target.name } });
      await reject(trip);
      return readFirst(target);
    },
  },
  deadCopy: {
    async copyDeadTo(trip) {
      const { client, source, target } = trip;
      await client.topics.update(source.name, { copyDeadTo: { topic: target.name } });
      await reject(trip);
      return readFirst(target);
    },
  },
  subscription: {
    async 'topics.subscribe()'(trip) {
      await trip.client.topics.subscribe(trip.target.name, trip.source.name);
      await publish(trip);
      return readFirst(trip.target);
    },
  },
} satisfies Record<string, Record<string, Path>>;

export type PathKind = keyof typeof PATHS;
