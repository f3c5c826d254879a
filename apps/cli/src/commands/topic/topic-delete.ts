import type { Subscription } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { tryWrite } from '../../io.ts';
import { formatContents } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { onOneLine } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { reportChange, withCascade } from '../bulk/cascades.ts';
import { type DestroyOptions, confirm } from '../bulk/purge.ts';
import { subscriptionsOf } from './subscriptions.ts';

/** Adds `rrmq topic delete`. */
export function addDelete(topic: RrmqCommand): void {
  topic
    .command('delete <topic...>')
    .description('Delete topics and all their jobs')
    .option('--yes', 'Skip the confirmation prompt')
    .option('--dry-run', 'Show what would be deleted without deleting it')
    .details(`
The command first lists the schedules and subscriptions that depend on the topic
on standard error. The subscriptions are deleted too. The schedules are kept,
but their runs fail until you create the topic again.

Examples:
  $ rrmq topic delete orders
  $ rrmq topic delete orders invoices --yes
  $ rrmq topic delete orders --dry-run`)
    .runConnected(async (session, names: string[], options: DestroyOptions) => {
      for (const name of names) await deleteOne(session, name, options);
    });
}

async function deleteOne(session: Session, name: string, options: DestroyOptions): Promise<void> {
  const { io, client, call } = session;
  const { yes, dryRun } = options;
  const found = await client.topics.get(name, call);
  const preview = await client.topics.delete(name, { ...call, ifMatch: found, dryRun: true });
  const dependents = await dependentsOf(session, found.name);
  for (const line of dependentLines(name, dependents))
    await tryWrite(io.stderr, `${onOneLine(line)}\n`);
  const what = (count: number): string =>
    `topic "${name}" and its ${formatContents(count, found.stats.completed)}`;
  if (!dryRun && !yes) await confirm(io, withCascade(`Delete ${what(preview.messages)}?`, preview));
  // `ifMatch` makes the delete fail if the topic has been recreated or reconfigured since the request above.
  const result = dryRun ? preview : await client.topics.delete(name, { ...call, ifMatch: found });
  return reportChange(session, result, {
    isDryRun: dryRun,
    text: `${dryRun ? 'Would delete' : 'Deleted'} ${what(result.messages)}.`,
    record: { topic: name, messages: result.messages, ...dependents },
    columns: ['topic', 'messages'],
  });
}

interface Dependents {
  /** Names of the schedules that publish to the topic. */
  readonly schedules: readonly string[];
  readonly subscriptions: readonly Subscription[];
}

async function dependentsOf(session: Session, name: string): Promise<Dependents> {
  const schedules: string[] = [];
  for await (const each of session.client.schedules.list({ ...session.call, topic: name }))
    schedules.push(each.name);
  return { schedules, subscriptions: await subscriptionsOf(session, name) };
}

function dependentLines(name: string, { schedules, subscriptions }: Dependents): string[] {
  const section = (effect: string, noun: string, items: readonly string[]): string[] =>
    items.length === 0
      ? []
      : [
          `Deleting "${name}" ${effect} ${formatQuantity(items.length, noun)}:`,
          ...items.map((item) => `  ${item}`),
        ];
  const copies = subscriptions
    .filter(({ topic, keepIfMissing }) => topic !== name || keepIfMissing !== true)
    .map(({ source, topic }) => `from "${source}" to "${topic}"`);
  return [
    ...section('breaks', 'schedule', schedules),
    ...section('also deletes', 'subscription', copies),
  ];
}
