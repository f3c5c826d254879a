import type { RrmqCommand } from '../../command.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { warn } from '../../terminal/text.ts';
import { formatQuantity, formatSince } from '../../units.ts';
import { type PurgeOptions, addPurgeOptions, purge } from '../bulk/purge.ts';
import { addRedrive } from '../bulk/redrive.ts';
import { addCauses, formatNames } from './causes.ts';
import { addAllTopics } from './filters.ts';
import { showMessage } from './message-views.ts';
import { type ListOptions, addListOptions, listMessages } from './peek.ts';

const LISTED_DEFAULT = 50;

export function addDeadCommands(program: RrmqCommand): void {
  const dead = program.command('dead').description('Inspect, redrive and purge dead letters');

  const list = dead.command('ls [topic]').description('List, search or export dead letters');
  addListOptions(list, 'dead letters', LISTED_DEFAULT)
    .details(`
A terminal shows each dead letter with its last failure reason in full. Piped
output contains only the job bodies.

Examples:
  $ rrmq dead ls orders
  $ rrmq dead ls --all-topics --since 15:00 --reason timeout
  $ rrmq dead ls orders --key customer-7 --export customer-7.jsonl`)
    .runConnected((session, topic: string | undefined, options: ListOptions) =>
      listMessages(session, topic, { ...options, state: 'dead' }, LISTED_DEFAULT),
    );

  addCauses(dead);

  dead
    .command('reasons <topic>')
    .description('Count dead letters by the root cause of their last failure')
    .details(`
To list the jobs of one group, pass its reason to
\`rrmq dead ls TOPIC --cause REASON\`.

Examples:
  $ rrmq dead reasons orders`)
    .runConnected(showReasons);

  dead
    .command('show <topic> <id>')
    .description('Show a dead letter and its failure history')
    .details(`
Examples:
  $ rrmq dead show orders 7-1041`)
    .runConnected(showMessage);

  addRedrive(dead);

  dead
    .command('cancel <topic>')
    .description('Stop a running redrive; jobs already moved are not moved back')
    .details(`
Examples:
  $ rrmq dead cancel orders`)
    .runConnected(async ({ client, output, call }, topic: string) => {
      const result = await client.topic(topic).deadLetters.cancel(call);
      await output.record(result, [field('moved'), field('remaining')]);
    });

  addPurgeOptions(addAllTopics(dead.command('purge [topic]')))
    .description('Permanently delete dead letters')

    .details(`
Examples:
  $ rrmq dead purge orders
  $ rrmq dead purge --all-topics --reason spam --dry-run
  $ rrmq dead purge orders --older-than 7d --yes`)
    .runConnected((session, topic: string | undefined, options: PurgeOptions) =>
      purge(session, topic, { ...options, state: 'dead' }),
    );
}

async function showReasons({ io, client, output, call }: Session, topic: string): Promise<void> {
  const { reasons, complete } = await client.topic(topic).deadLetters.reasons(call);
  if (reasons.length === 0 && output.isInteractive)
    return output.note(`Topic "${topic}" has no dead letters.`);
  const showsNames = output.isTable && reasons.some((row) => row.names !== undefined);
  const names: Column<(typeof reasons)[number]> = {
    title: 'names',
    text: (row) => formatNames(row.names) || '-',
  };
  await output.records(reasons, [
    numeric('count'),
    {
      title: 'latest',
      text: ({ lastAt }) => (output.isTable ? `${formatSince(lastAt)} ago` : lastAt),
      keepIntact: true,
      align: 'right',
    },
    { ...field('exampleId', 'example'), keepIntact: true },
    ...(showsNames ? [names] : []),
    field('reason'),
  ]);
  const counted = formatQuantity(
    reasons.reduce((sum, { count }) => sum + count, 0),
    'dead letter',
  );
  if (!complete) warn(io, `These counts cover only ${counted}, but the topic has more.`);
}
