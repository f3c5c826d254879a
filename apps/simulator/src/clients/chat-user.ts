import { has } from '@rrmq/contract/features';
import { type QueueView, type TopicSettings, defaultTopicSettings } from '@rrmq/queue';
import { type PlainCommand, defaultKeySettings } from '@rrmq/queue/internal';
import { CHATS, CHAT_QUEUE } from '../durable-topics.ts';
import { maybePick } from '../random.ts';
import { type Client, requireResult } from './client.ts';
import { JobMessages, repeat } from './job-client.ts';

const THINK_MS = 50;
/** The jobs of a key run one at a time, so a longer backlog would only delay the end of the run. */
const BACKLOG_MAX = 6;

const EXPECTED_ERRORS = [
  'topic-exists',
  'unknown-message',
  'unknown-step',
  'signal-too-late',
] as const;

const SETTINGS: TopicSettings = {
  ...defaultTopicSettings,
  leaseMs: 1_000,
  backoff: { initialMs: 20, maxMs: 50 },
  retention: { maxMessages: 2 },
  keys: { ...defaultKeySettings, holdWhileWaiting: true },
};

/** Starts a client that publishes conversations, appends signals to them and redrives them. */
export function startChatUser(client: Client): void {
  const { random } = client;
  const messages = new JobMessages(client);
  const commandFor = (view: QueueView): PlainCommand => {
    const [topic, topicNumber] = [CHATS, view.topic(CHATS)?.number];
    if (topicNumber === undefined) return { kind: 'create-topic', topic, settings: SETTINGS };
    const jobs = view.peek(topic, { state: 'all', after: 0, limit: BACKLOG_MAX })?.messages ?? [];
    const job = maybePick(random, jobs);
    if (job === undefined || (jobs.length < BACKLOG_MAX && random.chance(0.5))) {
      const message = { ...messages.plain(), key: random.pick(['ann', 'bob', 'cy']) };
      return { kind: 'publish', topic, producer: undefined, messages: [message] };
    }
    const { sequence } = job.message;
    if (job.state === 'dead')
      return {
        kind: 'redrive',
        topic,
        sequences: [sequence],
        ...(random.chance(0.7) && { fromStep: 'answer-1' }),
      };
    const id = `${client.calls}`;
    const signal = { name: CHAT_QUEUE, payload: Buffer.from(id), append: true } as const;
    return {
      kind: 'signal',
      topic,
      topicNumber,
      sequence,
      ...signal,
      ...(random.chance(0.5) && { dedupId: id }),
    };
  };
  repeat(client, THINK_MS, (view, done) => {
    if (!has(view, 'heldKeys')) return done();
    const command = commandFor(view);
    const request = 'dedupId' in command ? command : client.once(command);
    return client.retry(request, (result) => {
      requireResult(command.kind, result, EXPECTED_ERRORS);
      if (random.chance(0.2)) client.retry(request, done);
      else done();
    });
  });
}
