// A local mock of OpenAI's streaming Responses and Chat Completions APIs.
import { once } from 'node:events';
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readText } from 'node:stream/consumers';

export interface Reply {
  /** The tokens of the text. The stream pauses at a promise. */
  readonly tokens?: readonly (string | Promise<unknown>)[];
  readonly calls?: readonly { name: string; input: unknown; id?: string }[];
  /** Ends the stream after the tokens: without its last event, with a reset, or with an error event. */
  readonly breaks?: 'end' | 'reset' | 'error';
  /** Makes this an error response. */
  readonly status?: number;
  readonly headers?: Record<string, string>;
}

export interface ModelRequest {
  readonly model: string;
  /** The conversation in the Responses API. */
  readonly input?: readonly { type?: string; role?: string; output?: unknown }[];
  /** The conversation in the Chat Completions API. */
  readonly messages?: readonly { role: string; content: unknown }[];
}

/** Returns the results of all tool calls that a request shows to the model. */
export const listToolResults = ({ input = [], messages = [] }: ModelRequest): unknown[] => [
  ...input.filter(({ type }) => type === 'function_call_output').map(({ output }) => output),
  ...messages.filter(({ role }) => role === 'tool').map(({ content }) => content),
];

/** Like some providers, the mock reuses its call IDs in every response. */
const listCalls = ({ calls = [] }: Reply) =>
  calls.map(({ name, input, id }, index) => ({
    id: id ?? `call_${index}`,
    name,
    arguments: JSON.stringify(input),
  }));

const message = { output_index: 0, item: { type: 'message', id: 'msg_1' } };

const RESPONSES = {
  start: ({ tokens }: Reply) => [
    { type: 'response.created', response: { id: 'resp_1', created_at: 1, model: 'mock' } },
    ...(tokens ? [{ type: 'response.output_item.added', ...message }] : []),
  ],
  token: (delta: string) => ({ type: 'response.output_text.delta', item_id: 'msg_1', delta }),
  end: (reply: Reply) => [
    ...(reply.tokens ? [{ type: 'response.output_item.done', ...message }] : []),
    ...listCalls(reply).flatMap((call, index) =>
      ['added', 'done'].map((phase) => ({
        type: `response.output_item.${phase}`,
        output_index: index + 1,
        item: {
          ...call,
          type: 'function_call',
          id: `fc_${index}`,
          call_id: call.id,
          status: 'completed',
        },
      })),
    ),
    { type: 'response.completed', response: { usage: { input_tokens: 7, output_tokens: 3 } } },
  ],
};

const CHAT = {
  start: () => [
    { id: 'chat_1', created: 1, choices: [{ index: 0, delta: { role: 'assistant' } }] },
  ],
  token: (content: string) => ({ choices: [{ index: 0, delta: { content } }] }),
  end: (reply: Reply) => [
    ...listCalls(reply).map(({ id, ...call }, index) => ({
      choices: [
        { index: 0, delta: { tool_calls: [{ index, id, type: 'function', function: call }] } },
      ],
    })),
    {
      choices: [{ index: 0, delta: {}, finish_reason: reply.calls ? 'tool_calls' : 'stop' }],
      usage: { prompt_tokens: 7, completion_tokens: 3, total_tokens: 10 },
    },
  ],
};

async function sendReply(
  response: ServerResponse,
  reply: Reply,
  api: typeof CHAT | typeof RESPONSES,
) {
  const error = { message: 'The mock has failed.', type: 'server_error', code: 'mock' };
  if (reply.status !== undefined) {
    response.writeHead(reply.status, reply.headers).end(JSON.stringify({ error }));
    return;
  }
  const send = (...events: unknown[]) =>
    response.write(events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join(''));
  response.writeHead(200, { 'Content-Type': 'text/event-stream' });
  send(...api.start(reply));
  for (const token of reply.tokens ?? []) {
    if (typeof token === 'string') send(api.token(token));
    else await token;
  }
  if (reply.breaks === 'error') send({ type: 'error', sequence_number: 1, error });
  if (reply.breaks === undefined) send(...api.end(reply));
  if (reply.breaks === 'reset') response.socket?.end();
  else response.end();
}

/**
 * Starts a mock whose model answers with `script`. Tools report their calls to `/tools/NAME`, and get the text that
 * `runTool` returns. Both functions also get the number of such requests so far, starting at 1.
 */
export async function startMockOpenAi(
  script: (request: ModelRequest, count: number) => Reply,
  runTool: (call: string, count: number) => string | Promise<string> = (call) => `done: ${call}`,
) {
  const requests: ModelRequest[] = [];
  const toolCalls: string[] = [];
  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await readText(request);
    const [, tool] = /^\/tools\/(.+)/.exec(request.url ?? '') ?? [];
    if (tool !== undefined) {
      const call = `${tool} ${body}`;
      response.end(await runTool(call, toolCalls.push(call)));
      return;
    }
    const parsed = JSON.parse(body) as ModelRequest;
    const reply = script(parsed, requests.push(parsed));
    await sendReply(response, reply, request.url === '/responses' ? RESPONSES : CHAT);
  }
  // A killed worker can break off its request.
  const server = createServer((request, response) => {
    respond(request, response).catch(() => response.destroy());
  });
  // Only the client closes idle connections, so a test can see whether it does.
  server.keepAliveTimeout = 0;
  let connections = 0;
  server.on('connection', (socket) => {
    connections++;
    socket.once('close', () => connections--);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    toolCalls,
    countConnections: () => connections,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

/** Returns a promise and the function that resolves it, with which a test holds a stream or a tool. */
export function createGate(): { opened: Promise<void>; open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}
