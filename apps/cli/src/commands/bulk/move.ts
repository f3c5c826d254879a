import type { MoveTask } from '@rrmq/client';
import { type RrmqCommand, defined } from '../../command.ts';
import { Failure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import { pause } from '../../io.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { Progress, countingTo } from '../../terminal/progress.ts';
import { formatQuantity, formatSince } from '../../units.ts';
import { POLL_MS } from './purge.ts';
import { RATE_OPTION } from './redrive.ts';

interface StartOptions {
  readonly to?: string;
  /** Messages per second. The value can be fractional. */
  readonly rate?: number;
}

const columns: readonly Column<MoveTask>[] = [
  numeric('number'),
  { ...field('state'), color: ({ state }) => state === 'failed' && 'red' },
  { title: 'to', text: ({ to }) => to ?? '(origin)' },
  numeric('moved'),
  numeric('total'),
  { title: 'started', text: ({ startedAt }) => formatSince(startedAt), align: 'right' },
  field('failure'),
];

export function addMoveCommands(program: RrmqCommand): void {
  const move = program
    .command('move')
    .description('Move jobs out of a dead-letter topic or any other topic');

  move
    .command('start <topic>')
    .description("Move a topic's ready jobs back to their origin or to another topic")
    .option('--to <topic>', 'Destination topic (default: the origin of each job)')
    .option(...RATE_OPTION)
    .details(`
The command waits until the task finishes. If you press Ctrl-C, the task
continues in the cluster. Stop the task with \`rrmq move cancel\`.

Examples:
  $ rrmq move start failed-orders
  $ rrmq move start failed-orders --to orders-review --rate 600/min`)
    .runConnected(start);

  move
    .command('ls <topic>')
    .description("List a topic's last ten move tasks, newest first")
    .details(`
Examples:
  $ rrmq move ls failed-orders`)
    .runConnected(async ({ client, output, call }, topic: string) => {
      const tasks = await client.topic(topic).moves.list(call);
      await output.records(tasks, columns);
      if (tasks.length === 0) await output.note(`Topic "${topic}" has no move tasks.`);
    });

  move
    .command('cancel <topic>')
    .description('Stop the running move task; jobs already moved are not moved back')
    .details(`
Examples:
  $ rrmq move cancel failed-orders`)
    .runConnected(async ({ client, output, call }, topic: string) => {
      await output.record(await client.topic(topic).moves.cancel(call), columns);
    });
}

/** What stopped a task, by its `failure`. */
const problems: Readonly<Record<string, string>> = {
  'no-origin': 'the next job has no origin',
  'unknown-target': 'the destination topic does not exist',
  paused: 'the destination topic is paused',
  'topic-full': 'the destination topic is full',
  'message-too-large': 'the next job is too large for the destination topic',
};

async function start(session: Session, topic: string, { to, rate }: StartOptions): Promise<void> {
  const { client, output, call } = session;
  const request = { ...call, ...defined({ to, ratePerSecond: rate && Math.floor(rate) }) };
  const task = await untilEnded(session, topic, await client.topic(topic).moves.start(request));
  const moved = formatQuantity(task.moved, 'job');
  if (!output.isInteractive) await output.record(task, [field('moved')]);
  else await output.note(`Moved ${moved} from "${topic}".`);
  if (task.state === 'completed') return;
  const { failure = 'it was cancelled' } = task;
  // Without the same options, the rest would go to another destination, and at full speed.
  const again = [
    topicArgument(topic),
    ...(to === undefined ? [] : ['--to', topicArgument(to)]),
    ...(rate === undefined ? [] : ['--rate', String(rate)]),
  ];
  const fix = failure === 'no-origin' ? ' with --to for their destination' : '';
  throw new Failure(
    `The move task stopped after ${moved} because ${problems[failure] ?? failure}.`,
    `To move the remaining jobs, run \`rrmq move start ${again.join(' ')}\`${fix}.`,
  );
}

/** Shows progress until the task ends, then resolves to its final state. */
async function untilEnded({ io, client, call }: Session, topic: string, started: MoveTask) {
  using progress = new Progress(io, countingTo('moved', started.total));
  for (;;) {
    const tasks = await client.topic(topic).moves.list(call);
    const task = tasks.find(({ number }) => number === started.number);
    if (task === undefined) {
      const hint = 'Check whether the topic was deleted and created again.';
      throw new Failure(`Move task ${started.number} of topic "${topic}" is gone.`, hint);
    }
    if (task.state !== 'running') return task;
    progress.reach(task.moved);
    await pause(POLL_MS, io.stop);
  }
}
