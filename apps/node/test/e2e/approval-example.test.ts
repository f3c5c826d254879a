// Runs the JavaScript approval loop of the guide to AI agents against a real agent.
import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { expect, it } from '@jest/globals';
import { until } from '@rrmq/test-support/until';
import { describeWithAiSdk, startAgents } from '../support/ai-sdk-agents.ts';
import { listToolResults, startMockOpenAi } from '../support/mock-openai.ts';

const guide = readFileSync(new URL('../../../../docs/guides/agents.md', import.meta.url), 'utf8');
const [, loop = ''] = /^```js\n(.*?)^```$/ms.exec(guide) ?? [];
const answerRequests = runInThisContext(`async (questions, askUser) => {${loop}}`) as (
  questions: unknown,
  askUser: (tool: string, input: { order: number }) => boolean,
) => Promise<void>;

describeWithAiSdk('the guide to AI agents', () => {
  it('shows small and large arguments, and runs only the approved call', async () => {
    await using agents = await startAgents();
    const inputs = [{ order: 1, note: 'x'.repeat(20_000) }, { order: 2 }];
    const calls = inputs.map((input) => ({ name: 'refund', input }));
    using mock = await startMockOpenAi((request) =>
      listToolResults(request).length === 0 ? { calls } : { tokens: ['Done.'] },
    );
    const id = await agents.start({ url: mock.url });
    await agents.awaitApprovals(id, 2);
    await until('the job waits', async () => (await agents.topic.message(id)).state === 'waiting');

    const asked: unknown[] = [];
    await answerRequests(agents.topic, (tool, input) => {
      asked[input.order - 1] = { name: tool, input };
      return input.order === 2;
    });

    expect(asked).toEqual(calls);
    await agents.finish(id);
    expect(mock.toolCalls).toEqual(['refund {"order":2}']);
  });
});
