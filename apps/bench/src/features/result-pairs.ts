// What it costs to record and restore the types in a large result.
import { times } from '../figures.ts';
import { callEach, checkCount, fillTopic, measureCost, type Pair, type Side } from './pair.ts';
import { runPython } from './program-pairs.ts';

const CALLS = 10;
const settings = { retention: { completedMs: 60_000 } };

type Form = 'typed' | 'text';

const returnInJavaScript =
  (form: Form): Side =>
  async (setting, size) => {
    await fillTopic(setting, 0, { settings });
    const at = form === 'typed' ? new Date() : new Date().toISOString();
    const rows = times(size, (id) => ({ id, name: 'customer', tags: ['new'], at }));
    const topic = setting.client.topic(setting.topic);
    const worker = topic.consume(() => rows);
    const call = async (): Promise<void> =>
      checkCount('rows', ((await topic.publishAndWait({})) as unknown[]).length, size);
    return measureCost(setting, () => callEach(CALLS, 1, call)).finally(() => worker.stop());
  };

const returnInPython =
  (form: Form): Side =>
  async (setting, size) => {
    await fillTopic(setting, 0, { settings });
    let output = '';
    const cost = await measureCost(setting, async () => {
      output = await runPython(setting, 'typed_results.py', form, size, CALLS);
    });
    return { ...cost, 'client CPU': Number(output) };
  };

const typedResults = (side: (form: Form) => Side): Pair => ({
  sizes: [2000, 20_000],
  unit: 'rows',
  metric: 'client CPU',
  feature: side('typed'),
  baseline: side('text'),
  against: 'the same rows with text',
});

export const RESULT_PAIRS = {
  'typed-results': typedResults(returnInJavaScript),
  'python-typed-results': typedResults(returnInPython),
} satisfies Record<string, Pair>;
