// Answers the chat page of ../agent with an AI SDK agent. See ../README.md for how to run it.
import { type Handler, connect } from '@rrmq/client';
import type { ModelMessage } from 'ai';
import {
  type Handover,
  defineChats,
  readMessage,
  rollOver,
  shouldRollOver,
} from '../agent/chats.ts';
import { agent } from './agent.ts';
import { runAgent } from './run-agent.ts';

/** A question with all responses to it. The history is shortened by whole exchanges, so each tool call keeps its result. */
type Exchange = ModelMessage[];

/** Replaces the responses of a failed reply, because one of them, such as a large tool result, could make every later call fail. */
const FAILED_REPLY: ModelMessage = {
  role: 'assistant',
  content:
    'My reply has failed. I may already have called tools, so I must check before I repeat any.',
};

const chats = defineChats<Exchange>('ai-sdk-chats');

const converse: Handler<Handover<Exchange>> = async (job) => {
  const history = [...(job.body.history ?? [])];
  const unread = [...(job.body.unread ?? [])];
  for (let turn = 1; !shouldRollOver(job); turn++) {
    const text = await readMessage(job, unread);
    if (text === undefined) return;
    const earlier = history.flat();
    const question: ModelMessage = { role: 'user', content: text };
    const prompt = [...earlier, question];
    try {
      const { messages } = await runAgent(job, agent, prompt, { name: `reply-${turn}` });
      history.push(messages.slice(earlier.length));
    } catch (error) {
      await job.step(`report-${turn}`, () => console.error('The agent has failed:', error));
      job.emit({ kind: 'failure', text: 'Sorry, I could not answer that.' });
      history.push([question, FAILED_REPLY]);
    }
  }
  await rollOver(job, chats, { history, unread });
};

if (process.env['OPENAI_API_KEY'] === undefined)
  throw new Error('Set OPENAI_API_KEY to your API key, and start the worker again.');

const client = connect(process.env['RRMQ_URL'] ?? 'http://127.0.0.1:7001');
await client.topics.ensure(chats);
client.topic(chats).consume(converse, { concurrency: 100 });
console.log(`The worker is running as process ${process.pid}.`);

for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => void client.close());
