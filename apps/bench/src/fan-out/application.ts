// The worker and the caller of the fan-out benchmark. `python/fan_out.py` has the same input and output.
import { times } from '../figures.ts';
import { stopwatch } from '../waiting.ts';

export type Library = 'javascript' | 'python' | 'bullmq' | 'celery';

export interface ProgramSettings {
  readonly library: Library;
  readonly role: 'worker' | 'caller';
  readonly url: string;
  /** The number of children in each of the fan-outs that the caller runs in turn. */
  readonly sizes: readonly number[];
}

export const TOPICS = { parents: 'extracts', children: 'cells' } as const;

/** BullMQ's guide suggests 100 to 300 for jobs that barely use the CPU. */
const CONCURRENCY = 300;
const QUESTIONS = 12;

interface Cell {
  readonly index: number;
  readonly document: string;
  readonly question: number;
}

interface Answer {
  readonly index: number;
  readonly text: string;
}

interface Application {
  readonly work: () => void;
  /** Runs a parent with this many children, and returns its result. */
  readonly fanOut: (children: number) => Promise<number>;
}

const createCell = (index: number): Cell => ({
  index,
  document: `document-${Math.floor(index / QUESTIONS)}`,
  question: index % QUESTIONS,
});

const answer = ({ index, document, question }: Cell): Answer => ({
  index,
  text: `The answer to question ${question} about ${document}.`,
});

const countInPlace = (answers: readonly Answer[]): number =>
  answers.filter(({ index }, position) => index === position).length;

async function openRrmq(url: string): Promise<Application> {
  const client = (await import('@rrmq/client')).connect(url);
  const extracts = client.topic<number, number>(TOPICS.parents);
  const cells = client.topic<Cell, Answer>(TOPICS.children);
  return {
    work() {
      cells.consume(({ body }) => answer(body), { concurrency: CONCURRENCY });
      extracts.consume(async (job) =>
        countInPlace(await job.callMany('cell', cells, times(job.body, createCell))),
      );
    },
    fanOut: (children) => extracts.publishAndWait(children),
  };
}

async function openBullmq(url: string): Promise<Application> {
  const { connectRedis, FlowProducer, QueueEvents, Worker } = await import('../compare/bullmq.ts');
  const connection = connectRedis(Number(new URL(url).port));
  let flows: InstanceType<typeof FlowProducer> | undefined;
  let events: InstanceType<typeof QueueEvents> | undefined;
  return {
    work() {
      const options = { connection, concurrency: CONCURRENCY };
      const workers = [
        new Worker<Cell>(TOPICS.children, async ({ data }) => answer(data), options),
        new Worker(
          TOPICS.parents,
          async (job) => {
            // BullMQ returns the results by job ID, in no particular order.
            const answers = Object.values(await job.getChildrenValues<Answer>());
            return countInPlace(answers.toSorted((a, b) => a.index - b.index));
          },
          { connection },
        ),
      ];
      for (const worker of workers) worker.on('error', console.error);
    },
    async fanOut(children) {
      flows ??= new FlowProducer({ connection });
      events ??= new QueueEvents(TOPICS.parents, { connection, lastEventId: '0-0' });
      const { job } = await flows.add({
        name: 'extract',
        queueName: TOPICS.parents,
        children: times(children, (index) => ({
          name: 'cell',
          queueName: TOPICS.children,
          data: createCell(index),
          opts: { removeOnComplete: true },
        })),
      });
      return (await job.waitUntilFinished(events)) as number;
    },
  };
}

/** A worker runs until it is killed. A caller prints the milliseconds of each fan-out, and exits. */
export async function runFanOutProgram(settingsJson: string): Promise<void> {
  const { library, role, url, sizes } = JSON.parse(settingsJson) as ProgramSettings;
  const application = await (library === 'bullmq' ? openBullmq(url) : openRrmq(url));
  if (role === 'worker') return application.work();
  for (const children of sizes) {
    const elapsedMs = stopwatch();
    const inPlace = await application.fanOut(children);
    if (inPlace !== children)
      throw new Error(`The parent got ${inPlace} of ${children} results in their places.`);
    console.log(elapsedMs());
  }
  return void process.stdout.write('', () => process.exit());
}
