import type { PauseOptions, TopicInfo } from '@rrmq/client';
import { Option } from 'commander';
import type { RrmqCommand } from '../../command.ts';
import type { Facts, Output } from '../../output.ts';
import type { Session } from '../../session.ts';
import { confirmOnTerminal } from '../bulk/redrive.ts';

type Paused = TopicInfo['paused'];

interface Options extends PauseOptions {
  readonly yes?: true;
}

const SIDES = ['publishing', 'receiving'] as const;

export function addPause(topic: RrmqCommand): void {
  topic
    .command('pause <topic>')
    .description('Pause receiving, publishing, both or one key')
    .choice('--only <what>', 'What to pause (default: receiving)', SIDES)
    .addOption(new Option('--both', 'Pause publishing as well as receiving').conflicts('only'))
    .addOption(
      new Option(
        '--key <key>',
        'Only pause the delivery of this key (default: the whole topic)',
      ).conflicts(['only', 'both']),
    )
    .option('--yes', 'Skip the confirmation prompt for a topic that a restore has paused')
    .details(`
By default, workers get no jobs, while producers and schedules keep adding them.
If publishing is paused, the topic refuses new jobs, including scheduled runs.

A pause of receiving replaces the pause of a restore, so \`rrmq backup resume\`
no longer resumes the topic. On a terminal, the command asks for confirmation
first. Sleeps and signal timeouts stay held until you resume the topic.

Examples:
  $ rrmq topic pause orders
  $ rrmq topic pause orders --both
  $ rrmq topic pause orders --key acme`)
    .runConnected(pause);
}

async function pause(session: Session, name: string, options: Options): Promise<void> {
  const { client, output, call } = session;
  const { yes: _, ...selection } = options;
  const pausesReceiving = options.key === undefined && options.only !== 'publishing';
  const confirm = pausesReceiving ? confirmOnTerminal(session, options) : undefined;
  if (confirm !== undefined && (await client.topics.get(name, call)).paused.byRestore) {
    await confirm(
      `A restore has already paused topic "${name}". If you replace that pause, \`rrmq backup resume\` leaves the topic paused. Replace it now?`,
    );
  }
  await showPaused(output, await client.topics.pause(name, { ...call, ...selection }));
}

export function addResume(topic: RrmqCommand): void {
  topic
    .command('resume <topic>')
    .description('Resume a paused topic or key')
    .choice('--only <what>', 'Only resume publishing or receiving (default: both)', SIDES)
    .addOption(
      new Option('--key <key>', 'Only resume this key (default: the whole topic)').conflicts(
        'only',
      ),
    )
    .details(`
Resuming a topic leaves its paused keys paused. \`rrmq topic show\` lists them.

Examples:
  $ rrmq topic resume orders
  $ rrmq topic resume orders --key acme`)
    .runConnected(async ({ client, output, call }, name: string, options: PauseOptions) =>
      showPaused(output, await client.topics.resume(name, { ...call, ...options })),
    );
}

function showPaused(output: Output, paused: Paused): Promise<void> {
  const active = output.wording({ table: 'active', plain: 'goes on' });
  const keys = { title: 'paused keys', text: ({ keyCount }: Paused) => String(keyCount) };
  return output.record(paused, [
    { title: 'publishing', text: ({ publishing }) => (publishing ? 'paused' : active) },
    { title: 'receiving', text: ({ receiving }) => (receiving ? 'paused' : active) },
    ...(paused.keyCount === undefined ? [] : [keys]),
  ]);
}

/** `note` follows the paused side, to which it applies. */
export function pausedText(paused: Paused, note = ''): string | undefined {
  const sides =
    paused.publishing && paused.receiving ? ['yes'] : SIDES.filter((side) => paused[side]);
  const { keyCount } = paused;
  const keys = keyCount === undefined ? [] : [`${keyCount} key${keyCount === 1 ? '' : 's'}`];
  return [...sides.map((side) => side + note), ...keys].join(', ') || undefined;
}

export function describeRestorePause({ byRestore, holdsTimers }: Paused): string {
  if (byRestore) return ' (by a restore)';
  return holdsTimers ? ' (timers held since a restore)' : '';
}

/** JSON output lists all keys. */
const KEYS_SHOWN_MAX = 20;

export const pausedKeyFacts = ({ keys = [] }: Paused): Facts =>
  keys
    .slice(0, KEYS_SHOWN_MAX)
    .map(({ key, since, until }) => [
      'paused key',
      `${JSON.stringify(key)} ${until === undefined ? `since ${since}` : `by a handler until ${until}`}`,
    ]);
