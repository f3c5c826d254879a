import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { type Agents, describeWithAiSdk, joinText, startAgents } from '../support/ai-sdk-agents.ts';
import {
  type ModelRequest,
  type Reply,
  createGate,
  listToolResults,
  startMockOpenAi,
} from '../support/mock-openai.ts';

const refund = (order: number, note?: string) => ({ name: 'refund', input: { order, note } });

/** A model that makes these calls, and then answers. */
const callOnce =
  (...calls: NonNullable<Reply['calls']>) =>
  (request: ModelRequest): Reply =>
    listToolResults(request).length === 0 ? { calls } : { tokens: ['Done.'] };

const lastResults = ({ requests }: { requests: ModelRequest[] }) =>
  requests.slice(-1).flatMap(listToolResults);

describeWithAiSdk('the AI SDK adapter in examples', () => {
  let agents: Agents;
  beforeAll(async () => void (agents = await startAgents()));
  afterAll(() => agents[Symbol.asyncDispose]());

  it.each(['responses', 'chat'])(
    'sends the same requests as the AI SDK alone, and returns structured output, with the %s API',
    async (api) => {
      const replies: Reply[] = [
        { tokens: ['I ', 'look.'], calls: [{ name: 'lookUp', input: { order: 1 } }] },
        { calls: [{ name: 'track', input: { order: 1 } }] },
        { calls: [{ name: 'fail', input: { order: 1 } }] },
        { calls: [{ name: 'unknown', input: {} }] },
        { calls: [refund(1)] },
        { calls: [{ name: 'cancel', input: { orders: [1, 2] } }] },
        { tokens: ['{"refunded"', ':25}'] },
      ];
      const script = (_: ModelRequest, count: number) => replies[count - 1] ?? { status: 400 };
      // The error is longer than the part of an error that a failed step keeps.
      const runTool = (call: string) => (call.startsWith('fail') ? 'x'.repeat(9000) : '{}');
      using plain = await startMockOpenAi(script, runTool);
      using mock = await startMockOpenAi(script, runTool);
      const task = { api, isStructured: true };
      const expected = await agents.finish(
        await agents.start({ ...task, url: plain.url, isPlain: true }),
      );
      expect(expected).toEqual({ output: { refunded: 25 } });

      const id = await agents.start({ ...task, url: mock.url });
      // The approver sees the model's JSON, although the schema of `cancel` turns the list into a set.
      for (const [tool, input] of [
        ['refund', { order: 1 }],
        ['cancel', { orders: [1, 2] }],
      ]) {
        const [approval] = await agents.awaitApprovals(id);
        expect(approval?.description).toEqual({ tool, toolCallId: 'call_0', input });
        await agents.topic.signal(id, approval?.name ?? '', true);
      }
      expect(await agents.finish(id)).toEqual({ ...expected, tokens: 70 });
      expect(mock.requests).toEqual(plain.requests);
      expect(mock.toolCalls).toEqual(plain.toolCalls);
      expect(mock.toolCalls.filter((call) => call.startsWith('fail'))).toHaveLength(1);
      expect(await agents.readOutput(id)).toContainEqual({
        kind: 'tool',
        tool: 'fail',
        toolCallId: 'call_0',
        outcome: 'failed',
      });
    },
  );

  it('runs tools in parallel, even if their IDs are long or equal', async () => {
    const ids = ['x'.repeat(500), `${'x'.repeat(500)}y`, 'same', 'same'];
    const gate = createGate();
    const calls = ids.map((id, order) => ({ name: 'track', input: { order }, id }));
    using mock = await startMockOpenAi(callOnce(...calls), async (call, count) => {
      if (count === ids.length) gate.open();
      await gate.opened;
      return call;
    });
    await agents.finish(await agents.start({ url: mock.url }));
    expect(lastResults(mock).map(String).toSorted()).toEqual(
      ids.map((_, order) => `track {"order":${order}}`),
    );
  });

  it('shows the model the JSON of a result that has an error, NaN or a function', async () => {
    const script = callOnce({ name: 'summarize', input: { order: 1 } });
    using plain = await startMockOpenAi(script);
    using mock = await startMockOpenAi(script);
    await agents.finish(await agents.start({ url: plain.url, isPlain: true }));
    await agents.finish(await agents.start({ url: mock.url }));
    expect(lastResults(mock)).toEqual([expect.stringContaining('"average":null')]);
    expect(mock.requests).toEqual(plain.requests);
  });

  it('shows the model an image of 900 KB that a tool has returned', async () => {
    using mock = await startMockOpenAi(callOnce({ name: 'photograph', input: { order: 1 } }));
    expect(await agents.finish(await agents.start({ url: mock.url }))).toMatchObject({
      output: 'Done.',
    });
    const image = Buffer.from(Uint8Array.from({ length: 900_000 }, (_, index) => index % 251));
    expect(lastResults(mock)).toMatchObject([
      [{ type: 'input_image', image_url: `data:image/png;base64,${image.toString('base64')}` }],
    ]);
    expect(mock.toolCalls).toHaveLength(1);
  });

  it('streams text before the response has ended, and joins its tokens', async () => {
    const gate = createGate();
    const rest = Array.from({ length: 2000 }, (_, index) => ` ${index}`);
    using mock = await startMockOpenAi(() => ({ tokens: ['Hello', gate.opened, ...rest] }));
    const id = await agents.start({ url: mock.url });
    await until(
      'the first token is shown',
      async () => joinText(await agents.readOutput(id)) === 'Hello',
    );
    gate.open();
    const text = `Hello${rest.join('')}`;
    expect(await agents.finish(id)).toMatchObject({ output: text });
    const values = await agents.readOutput(id);
    expect(joinText(values)).toBe(text);
    expect(values.length).toBeLessThan(rest.length / 4);
    expect(JSON.stringify((await agents.topic.steps(id))[0]?.result).length).toBeLessThan(
      2 * text.length,
    );
  });

  describe('invalid structured output', () => {
    const script = (_: ModelRequest, count: number): Reply => ({
      tokens: [count === 1 ? '{"refunded":"all"}' : '{"refunded":25}'],
    });

    it('makes a dead letter at once, and a redrive from the model call asks again', async () => {
      using mock = await startMockOpenAi(script);
      const id = await agents.start({ url: mock.url, isStructured: true });
      await expect(agents.finish(id)).rejects.toThrow('did not match schema');
      expect(await agents.topic.message(id)).toMatchObject({ state: 'dead', failures: 0 });
      await agents.redrive(id, { fromStep: 'agent:model-1' });
      expect(await agents.finish(id)).toMatchObject({ output: { refunded: 25 } });
    });

    it('is accepted after a change of the schema and a redrive', async () => {
      using mock = await startMockOpenAi(script);
      const id = await agents.start({ url: mock.url, isStructured: true, dropsSchema: true });
      await expect(agents.finish(id)).rejects.toThrow('did not match schema');
      await agents.redrive(id);
      expect(await agents.finish(id)).toMatchObject({ output: '{"refunded":"all"}' });
    });

    it('gives the handler its error', async () => {
      using mock = await startMockOpenAi(script);
      const id = await agents.start({ url: mock.url, isStructured: true, catches: true });
      expect(await agents.finish(id)).toEqual({ name: 'AI_NoObjectGeneratedError' });
    });
  });

  describe('approvals', () => {
    it('are not given by an earlier, a guessed or an invalid signal', async () => {
      const gate = createGate();
      using mock = await startMockOpenAi((_, count) =>
        count <= 2
          ? { tokens: ['A refund.', gate.opened], calls: [refund(count)] }
          : { tokens: ['Done.'] },
      );
      const id = await agents.start({ url: mock.url });
      for (const name of ['approval', 'approval-1', 'approval-call_0', `approval-${id}`])
        await agents.topic.signal(id, name, true);
      gate.open();
      const [first] = await agents.awaitApprovals(id);
      expect(first?.name).toMatch(/^approval-[\da-f-]{36}$/);
      expect(mock.toolCalls).toEqual([]);
      await agents.topic.signal(id, first?.name ?? '', { approved: true });

      // The second call has the same ID and the same tool.
      const [{ name } = { name: '' }] = await agents.awaitApprovals(id);
      await agents.topic.signal(id, first?.name ?? '', { approved: true });
      for (const payload of ['true', 1, { approved: 'yes' }, { approved: true, input: {} }])
        await agents.topic.signal(id, name, payload);
      await agents.topic.signal(id, name, { approved: false, reason: 'One refund is enough.' });
      await agents.finish(id);
      expect(mock.toolCalls).toEqual(['refund {"order":1}']);
      expect(lastResults(mock)).toEqual(['done: refund {"order":1}', 'One refund is enough.']);
    });

    it('of parallel calls are open together, and are decided separately', async () => {
      using mock = await startMockOpenAi(
        callOnce(refund(1), refund(2), { name: 'track', input: { order: 3 } }),
      );
      const id = await agents.start({ url: mock.url });
      for (const { name, description } of (await agents.awaitApprovals(id, 2)).toReversed())
        await agents.topic.signal(id, name, JSON.stringify(description).includes('"order":2'));
      await agents.finish(id);
      expect(mock.toolCalls).toEqual(['track {"order":3}', 'refund {"order":2}']);
      expect(await agents.readOutput(id)).toContainEqual({
        kind: 'tool',
        tool: 'refund',
        toolCallId: 'call_0',
        outcome: 'denied',
      });
    });

    const overheadBytes = JSON.stringify({
      tool: 'refund',
      toolCallId: 'call_0',
      input: refund(1, '').input,
    }).length;
    it.each([
      ['just fit', 'x'.repeat(16_384 - overheadBytes), true],
      ['are one byte too large', 'x'.repeat(16_385 - overheadBytes), false],
      ['are too large only in bytes', '€'.repeat(6000), false],
    ])('show all arguments if they %s', async (_, note, fits) => {
      using mock = await startMockOpenAi(callOnce(refund(1, note)));
      const id = await agents.start({ url: mock.url });
      const [approval] = await agents.awaitApprovals(id);
      const input = { order: 1, note };
      const inputStep = (await agents.topic.steps(id)).find(({ name }) => name.endsWith(':input'));
      expect(inputStep?.result).toEqual(fits ? undefined : input);
      expect(approval?.description).toEqual({
        tool: 'refund',
        toolCallId: 'call_0',
        ...(fits ? { input } : { inputStep: inputStep?.name }),
      });
      await agents.topic.signal(id, approval?.name ?? '', true);
      await agents.finish(id);
      expect(mock.toolCalls).toEqual([`refund ${JSON.stringify(input)}`]);
    });
  });

  describe('a failed model call', () => {
    it('is final with status 400, and a redrive repeats only that call', async () => {
      const script = callOnce({ name: 'track', input: { order: 1 } });
      using mock = await startMockOpenAi((request, count) =>
        count === 2 ? { status: 400 } : script(request),
      );
      const id = await agents.start({ url: mock.url });
      await expect(agents.finish(id)).rejects.toThrow('The mock has failed.');
      expect(mock.requests).toHaveLength(2);
      await agents.redrive(id);
      expect(await agents.finish(id)).toMatchObject({ output: 'Done.' });
      expect([mock.requests.length, mock.toolCalls.length]).toEqual([3, 1]);
    });

    it.each([
      [400, {}, 1],
      [400, { 'Retry-After': '1' }, 1],
      [401, {}, 1],
      [500, {}, 4],
      [429, { 'Retry-After-Ms': '1' }, 4],
      [503, { 'Retry-After': 'soon' }, 4],
    ])(
      'with status %i and %j gives the handler its error after %i requests',
      async (status, headers, count) => {
        using mock = await startMockOpenAi(() => ({ status, headers }));
        const id = await agents.start({ url: mock.url, catches: true });
        await until('the job has completed', async () => {
          await agents.advance(1);
          return (await agents.topic.message(id)).state === 'completed';
        });
        expect(await agents.finish(id)).toEqual({ name: 'AI_APICallError', statusCode: status });
        expect(mock.requests).toHaveLength(count);
      },
    );

    it.each([
      ['seconds', () => '3600'],
      ['a date', () => new Date(Date.now() + 3_600_000).toUTCString()],
    ])('is retried after a Retry-After in %s', async (_, header) => {
      using mock = await startMockOpenAi((__, count) =>
        count === 1 ? { status: 429, headers: { 'Retry-After': header() } } : { tokens: ['Done.'] },
      );
      const id = await agents.start({ url: mock.url });
      await until(
        'the job waits',
        async () => (await agents.topic.message(id)).state === 'waiting',
      );
      const [step] = await agents.topic.steps(id);
      const delayMs = Date.parse(step?.until ?? '') - (await agents.now()).getTime();
      expect(Math.ceil(delayMs / 120_000)).toBe(30);
      expect(mock.requests).toHaveLength(1);
      await agents.advance(3_600_000);
      expect(await agents.finish(id)).toMatchObject({ output: 'Done.' });
    });

    it.each(
      ['responses', 'chat'].flatMap((api) =>
        (['end', 'reset', 'error'] as const).map((breaks) => ({ api, breaks })),
      ),
    )(
      'is retried without duplicate text if a stream of the $api API breaks with "$breaks"',
      async ({ api, breaks }) => {
        const gate = createGate();
        using mock = await startMockOpenAi((_, count) =>
          count === 1 ? { tokens: ['Half', gate.opened], breaks } : { tokens: ['Whole.'] },
        );
        const id = await agents.start({ url: mock.url, api });
        await until(
          'half of the text is shown',
          async () => joinText(await agents.readOutput(id)) === 'Half',
        );
        gate.open();
        expect(await agents.finish(id)).toEqual({ output: 'Whole.', tokens: 10 });
        expect(await agents.readOutput(id)).toEqual(['Whole.']);
      },
    );

    it("is final once the agent's own timeout has passed", async () => {
      using mock = await startMockOpenAi(() => ({ tokens: ['Half', createGate().opened] }));
      const id = await agents.start({ url: mock.url, timeoutMs: 200 });
      await expect(agents.finish(id)).rejects.toThrow('timeout of 200 ms');
      expect(await agents.topic.message(id)).toMatchObject({ state: 'dead' });
      expect(mock.requests.length).toBeLessThanOrEqual(1);
    });
  });
});
