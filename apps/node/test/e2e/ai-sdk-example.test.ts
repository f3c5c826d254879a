import { describe, expect, it } from '@jest/globals';
import { findBrowser, startBrowser } from '@rrmq/test-support/browser';
import { freePorts } from '@rrmq/test-support/free-ports';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';
import { describeWithAiSdk, joinText, startAgents } from '../support/ai-sdk-agents.ts';
import { startExample } from '../support/example-process.ts';
import {
  type Reply,
  createGate,
  listToolResults,
  startMockOpenAi,
} from '../support/mock-openai.ts';

const REPLIES: Record<number, Reply> = {
  0: {
    tokens: ['I will ', 'look.'],
    calls: [
      { name: 'lookUp', input: { order: 1 } },
      { name: 'track', input: { order: 2 } },
    ],
  },
  2: { calls: [{ name: 'photograph', input: { order: 1 } }] },
  3: { calls: [{ name: 'fail', input: { order: 1 } }] },
  // These arguments need a repair.
  4: { tokens: ['I will ', 'refund.'], calls: [{ name: 'refund', input: { order: 'one' } }] },
  5: { tokens: ['{"refunded"', ':25}'] },
};

/** Starts a model that follows `REPLIES`. With `stalls`, the first call of `track` and the first answer never end. */
function startShop(stalls: boolean) {
  const never = createGate().opened;
  const tracking = createGate();
  const stalled = new Set<string>();
  const stallsNow = (what: string) => stalls && !stalled.has(what) && Boolean(stalled.add(what));
  return startMockOpenAi(
    (request) => {
      const results = listToolResults(request).length;
      if (results === 5 && stallsNow('answer')) return { tokens: ['{"wrong', never] };
      return REPLIES[results] ?? { status: 400 };
    },
    async (call) => {
      if (call.startsWith('lookUp')) await tracking.opened;
      if (call.startsWith('track')) tracking.open();
      if (call.startsWith('track') && stallsNow('track')) await never;
      return call.startsWith('repair') ? '{"order":1}' : 'late';
    },
  );
}

describeWithAiSdk('the AI SDK adapter in examples', () => {
  it('repeats no recorded call if its worker is killed after every step, in a tool, in a wait and in a stream', async () => {
    await using agents = await startAgents();
    using calm = await startShop(false);
    const calmId = await agents.start({ url: calm.url, isStructured: true });
    const [calmApproval] = await agents.awaitApprovals(calmId);
    await agents.topic.signal(calmId, calmApproval?.name ?? '', true);
    const expected = await agents.finish(calmId);
    expect(expected).toEqual({ output: { refunded: 25 }, tokens: 50 });

    using mock = await startShop(true);
    const id = await agents.start({ url: mock.url, isStructured: true, dies: true });
    const findEvent = async () => {
      if (agents.worker().hasExited()) return 'step';
      if ((await agents.topic.message(id)).state === 'completed') return 'completed';
      if ((await agents.listApprovals(id)).length > 0) return 'wait';
      const isStalled =
        mock.requests.length === 5 && joinText(await agents.readOutput(id)).endsWith('{"wrong');
      return isStalled && !kills.includes('stream') && 'stream';
    };
    const kills: string[] = [];
    for (let event; (event = await until('the job continues', findEvent)) !== 'completed';) {
      expect(kills.push(event)).toBeLessThan(20);
      await agents.worker().stop('SIGKILL');
      // The approval arrives while there is no worker.
      for (const { name } of await agents.listApprovals(id))
        await agents.topic.signal(id, name, true);
      await agents.replaceWorker();
    }

    expect(await agents.finish(id)).toEqual(expected);
    const steps = (await agents.topic.steps(id)).filter(({ name }) => name.startsWith('agent:'));
    expect(steps).toHaveLength(12);
    expect(kills.toSorted()).toEqual([...steps.map(() => 'step'), 'stream', 'wait']);
    // Only the two calls that were running at a kill are repeated.
    const seen = ({ requests }: typeof mock) =>
      requests.map((request) =>
        listToolResults(request)
          .map((result) => JSON.stringify(result))
          .toSorted(),
      );
    expect(seen(mock)).toEqual([...seen(calm), seen(calm).at(-1)]);
    expect(mock.toolCalls.toSorted()).toEqual([...calm.toolCalls, 'track {"order":2}'].toSorted());
    const [output, calmOutput] = [await agents.readOutput(id), await agents.readOutput(calmId)];
    expect(joinText(output)).toBe('I will look.I will refund.{"refunded":25}');
    const listEvents = (values: unknown[]) =>
      values
        .flatMap((value) => (typeof value === 'string' ? [] : JSON.stringify(value)))
        .toSorted();
    expect(listEvents(output)).toEqual(listEvents(calmOutput));
  });

  it("does not repeat an interrupted call of a tool with replay: 'never'", async () => {
    await using agents = await startAgents();
    using mock = await startMockOpenAi(
      (_, order) =>
        order <= 2 ? { calls: [{ name: 'charge', input: { order } }] } : { tokens: ['Done.'] },
      (_, count) => (count === 2 ? createGate().opened.then(String) : 'charged'),
    );
    const id = await agents.start({ url: mock.url });
    await until('the second call runs', () => mock.toolCalls.length === 2);
    await agents.replaceWorker();
    await agents.finish(id);
    expect(mock.toolCalls).toHaveLength(2);
    expect(mock.requests.slice(-1).flatMap(listToolResults)).toEqual([
      'charged',
      expect.stringContaining('may already have taken effect'),
    ]);
  });

  it("applies the agent's timeout to a tool that never ends, and tells the model", async () => {
    await using agents = await startAgents();
    using mock = await startMockOpenAi(
      (request) =>
        listToolResults(request).length === 0
          ? { calls: [{ name: 'track', input: { order: 1 } }] }
          : { tokens: ['Done.'] },
      () => createGate().opened.then(String),
    );
    const id = await agents.start({ url: mock.url, timeoutMs: 2000 });
    // On a stalled machine, a model call can time out too.
    await until('the job has completed', async () => {
      const { state } = await agents.topic.message(id);
      if (state === 'dead') await agents.redrive(id);
      return state === 'completed';
    });
    expect(mock.requests.slice(-1).flatMap(listToolResults)).toEqual([
      expect.stringContaining('TimeoutError'),
    ]);
  });

  it('holds no slot and no connection for 500 agents that wait for an approval', async () => {
    await using agents = await startAgents();
    using mock = await startMockOpenAi((request) =>
      listToolResults(request).length === 0
        ? { calls: [{ name: 'refund', input: { order: 1 } }] }
        : { tokens: ['Done.'] },
    );
    const countSockets = async () =>
      Number((await agents.finish(await agents.start({ countsSockets: true }))).output);
    const socketsBefore = await countSockets();
    const ids: string[] = [];
    // The worker has ten slots.
    while (ids.length < 500) {
      ids.push(
        ...(await Promise.all(Array.from({ length: 100 }, () => agents.start({ url: mock.url })))),
      );
      await until(
        'all agents wait',
        async () => (await agents.readStats()).waitingMessages === ids.length,
      );
    }
    expect(await agents.readStats()).toMatchObject({ leased: 0, waitingMessages: 500 });
    await until('the connections to the provider are closed', () => mock.countConnections() === 0);
    // The SDK keeps a few connections to the queue, however many jobs wait.
    await until(
      'the worker has few sockets',
      async () => (await countSockets()) <= socketsBefore + 5,
    );
    expect(mock.toolCalls).toEqual([]);

    for (const id of ids) {
      const [approval] = await agents.listApprovals(id);
      await agents.topic.signal(id, approval?.name ?? '', true);
    }
    for (const id of ids) expect(await agents.finish(id)).toMatchObject({ output: 'Done.' });
    expect([mock.requests.length, mock.toolCalls.length]).toEqual([1000, 500]);
  });
});

const browserPath = findBrowser();

(browserPath === undefined ? describe.skip : describeWithAiSdk)(
  "the AI SDK example's chat page",
  () => {
    it('approves and denies calls, also with full output, and shows the exact text after a reload and a kill', async () => {
      let reply: (results: unknown[]) => Reply = () => ({ status: 400 });
      using mock = await startMockOpenAi((request) => {
        const question = request.input?.findLastIndex(({ role }) => role === 'user');
        return reply(listToolResults({ ...request, input: request.input?.slice(question) ?? [] }));
      });
      await using cluster = await TestCluster.start(1);
      const [port = 0] = await freePorts(1);
      const env = {
        RRMQ_URL: cluster.url(0),
        PORT: String(port),
        OPENAI_API_KEY: 'test',
        OPENAI_BASE_URL: mock.url,
      };
      const start = (...args: string[]) =>
        startExample(process.execPath, ['--import', 'tsx', ...args], env);
      using server = start('agent/server.ts', 'ai-sdk-chats');
      using firstWorker = start('ai-sdk/worker.ts');
      await using browser = await startBrowser(browserPath ?? '');
      const page = await browser.newPage();
      page.setDefaultTimeout(PATIENCE_MS);
      const errors: Error[] = [];
      page.on('pageerror', (error) => errors.push(error));
      const chat: string[] = [];
      const showsChat = async (...unfinished: string[]) => {
        const expected = JSON.stringify([...chat, ...unfinished]);
        let shown = '';
        await until(
          () => `the page shows ${expected} instead of ${shown}`,
          async () =>
            (shown = JSON.stringify(await page.locator('#chat p').allTextContents())) === expected,
        );
      };
      const send = async (text: string) => {
        await page.getByLabel('Message').fill(text);
        await page.getByRole('button', { name: 'Send' }).click();
        chat.push(text);
      };
      const card = (text: string) =>
        page.getByRole('group', { name: 'Allow refund?' }).filter({ hasText: text });
      const refund = (order: number, rest = {}) => ({
        name: 'refund',
        input: { order, amount: 25, ...rest },
      });
      await server.prints('Listening');
      await page.goto(`http://127.0.0.1:${port}`);

      reply = () => ({ status: 400 });
      await send('Hello');
      chat.push('Sorry, I could not answer that.');
      await showsChat();

      reply = (results) => {
        if (results.length === 0) return { calls: [{ name: 'listOrders', input: {} }] };
        if (results.length === 1)
          return { tokens: ['I can ', 'refund two.'], calls: [refund(41), refund(42)] };
        return {
          tokens: [String(results.find((result) => String(result).startsWith('Refunded')))],
        };
      };
      await send('Which orders are late?');
      await card('"order": 41').getByRole('button', { name: 'Deny' }).click();
      await card('"order": 41').waitFor({ state: 'detached' });
      expect(JSON.stringify(mock.requests.at(-1))).toMatch(/Hello.+may already have called tools/);
      // The second click of a double click can hit the card that has moved up.
      await card('"order": 42')
        .getByRole('button', { name: 'Deny' })
        .dispatchEvent('click', { detail: 2 });
      await page.reload();
      await card('"order": 42').getByRole('button', { name: 'Allow' }).click();
      chat.push(
        'listOrders succeeded.',
        'I can refund two.',
        'refund was not allowed.',
        'refund succeeded.',
        'Refunded 25 euros for order 42.',
      );
      await showsChat();
      await card('order').waitFor({ state: 'detached' });

      const gate = createGate();
      reply = () => ({ tokens: ['<b>Grüße</b> 👋', gate.opened, ' after a reload.'] });
      await send('Reload');
      await showsChat('<b>Grüße</b> 👋');
      await page.reload();
      await showsChat('<b>Grüße</b> 👋');
      gate.open();
      chat.push('<b>Grüße</b> 👋 after a reload.');
      await showsChat();

      reply = () => ({ tokens: ['The first attempt', createGate().opened] });
      await send('Kill');
      await showsChat('The first attempt');
      await firstWorker.stop('SIGKILL');
      reply = () => ({ tokens: ['The second ', 'attempt.'] });
      using worker = start('ai-sdk/worker.ts');
      chat.push('The second attempt.');
      await showsChat();
      await page.reload();
      await showsChat();

      // Three long responses fill the output. The page hides them, because their layout would be slow.
      await page.addStyleTag({ content: '#chat { display: none }' });
      const tokens = Array.from({ length: 30 }, () => 'x'.repeat(100_000));
      const note = `${'word '.repeat(4000)}THE END`;
      reply = (results) => {
        if (results.length < 3) return { tokens, calls: [{ name: 'listOrders', input: {} }] };
        return results.length === 3 ? { calls: [refund(43, { note })] } : { tokens: ['Done.'] };
      };
      await send('Fill the output');
      await page.getByText('Part of this conversation is missing.').waitFor();
      await card(note).waitFor();
      await card(note).getByRole('button', { name: 'Allow' }).click();
      await until('the refund has run', () =>
        mock.requests
          .slice(-1)
          .flatMap(listToolResults)
          .includes('Refunded 25 euros for order 43.'),
      );

      // The full job rolls over, although its latest exchange does not fit in a body.
      reply = () => ({ tokens: ['In a new job.'] });
      await send('Again');
      await page.getByText('In a new job.').waitFor({ state: 'attached' });

      expect(errors).toEqual([]);
      expect(await server.stop()).toEqual({ exit: 0, stderr: '' });
      expect(await worker.stop()).toMatchObject({ exit: 0 });
    });
  },
);
