import type { Subscription } from '@rrmq/client';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, defined } from '../../command.ts';
import type { Facts, Output } from '../../output.ts';
import type { Session } from '../../session.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { parseAttribute } from '../publish/one-message.ts';

/** The filter of the command line. `--filter none` results in `'none'`. */
type Filter = ReadonlyMap<string, string[]> | 'none';

interface SubscribeOptions extends Partial<
  Pick<Subscription, 'whenFull' | 'deadLetterTo' | 'recordSource' | 'keepIfMissing'>
> {
  readonly filter?: Filter;
  readonly match?: Subscription['match'] | 'none';
}

const columns: readonly Column<Subscription>[] = [
  field('source', 'from'),
  field('topic', 'to'),
  { title: 'filter', text: (subscription) => filterText(subscription) || '-' },
  { title: 'when full', text: whenFullText },
  numeric('copied'),
];

/** Adds `rrmq topic subscribe`, `unsubscribe` and `subscriptions`. */
export function addSubscriptionCommands(topic: RrmqCommand): void {
  addSubscribe(topic);
  addUnsubscribe(topic);
  addList(topic);
}

function addSubscribe(topic: RrmqCommand): void {
  topic
    .command('subscribe')
    .description('Copy new jobs from a source topic into a topic (fan-out)')
    .argument('<topic>', 'Topic that receives the copies')
    .argument('<source>', 'Topic to copy jobs from')
    .repeatable(
      '--filter <name=value>',
      'Only copy jobs with this attribute, or "none" (repeatable)',
      collectFilter,
    )
    .option(
      '--match <json>',
      'Only copy jobs whose "attributes" or "body" match a pattern, or "none" (default: any job)',
      parseMatch,
    )
    .choice(
      '--when-full <what>',
      'What to do when the subscriber is full or paused: reject the publish to the source, or dead-letter the copy (default: refuse, or dead-letter with --dead-letter-to)',
      ['refuse', 'dead-letter'],
    )
    .option(
      '--dead-letter-to <topic>',
      'Send the copies that the subscriber cannot accept to this topic, or "none" (default: none)',
    )
    .option('--record-source', 'Describe the original in a typed attribute of each copy')
    .option('--no-record-source', 'Stop describing the original in each copy')
    .option('--keep-if-missing', 'Keep the subscription while the subscriber does not exist')
    .option('--no-keep-if-missing', 'Delete the subscription together with the subscriber')
    .details(`
A job matches if it has every attribute in the filter, each with one of the
listed values. The source topic keeps the original jobs unless its --on-copied
setting is "remove".

Subscribing again changes only the options that you pass, and "none" removes an
option. A new --filter or --match replaces both of them, and --when-full refuse
removes --dead-letter-to.

Examples:
  $ rrmq topic subscribe audit orders
  $ rrmq topic subscribe emails orders --filter country=de --filter country=at
  $ rrmq topic subscribe audit orders --match '{"body":{"id":[{"prefix":"a"}]}}'
  $ rrmq topic subscribe statistics orders --when-full dead-letter
  $ rrmq topic subscribe emails orders --filter none`)
    .runConnected(async (session, name: string, source: string, options: SubscribeOptions) => {
      const { client, output, call } = session;
      const { filter, whenFull, match, deadLetterTo, recordSource, keepIfMissing } = options;
      const settings = defined({
        filter: filter === 'none' ? null : filter && Object.fromEntries(filter),
        match: match === 'none' ? null : match,
        deadLetterTo: deadLetterTo === 'none' ? null : deadLetterTo,
        whenFull,
        recordSource,
        keepIfMissing,
      });
      const subscription = await client.topics.subscribe(name, source, { ...call, ...settings });
      if (!output.isInteractive) return output.record(subscription, columns);
      const only = filterText(subscription) && ` that matches ${filterText(subscription)}`;
      return output.note(
        `Topic "${name}" now receives a copy of each new job in "${source}"${only}.`,
      );
    });
}

function addUnsubscribe(topic: RrmqCommand): void {
  topic
    .command('unsubscribe')
    .description('Remove a subscription, keeping the jobs already copied')
    .argument('<topic>', 'Topic that receives the copies')
    .argument('<source>', 'Topic to copy jobs from')
    .details(`
Examples:
  $ rrmq topic unsubscribe emails orders`)
    .runConnected(async ({ client, output, call }, name: string, source: string) => {
      await client.topics.unsubscribe(name, source, call);
      if (output.isInteractive) return output.note(`Unsubscribed "${name}" from "${source}".`);
      return output.record({ topic: name, source }, [
        field('source', 'from'),
        field('topic', 'to'),
      ]);
    });
}

function addList(topic: RrmqCommand): void {
  topic
    .command('subscriptions <topic>')
    .description("List a topic's sources and subscribers")
    .details(`
Examples:
  $ rrmq topic subscriptions orders
  $ rrmq topic subscriptions orders -o json | jq '.[].copied'`)
    .runConnected(async (session, name: string) => {
      const { output } = session;
      const all = await subscriptionsOf(session, name);
      if (all.length > 0 || !output.isInteractive) return output.records(all, columns);
      return output.note(
        `Topic "${name}" has no subscriptions. Create one with \`rrmq topic subscribe\`.`,
      );
    });
}

/**
 * Returns the subscriptions that copy messages into a topic, followed by the subscriptions that copy messages out of
 * the topic.
 */
export async function subscriptionsOf(
  { client, call }: Session,
  name: string,
): Promise<Subscription[]> {
  const { sources, subscribers } = await client.topics.subscriptions(name, call);
  return [...sources, ...subscribers];
}

/** Returns one `rrmq topic show` row for each subscription of the topic. */
export function subscriptionFacts(
  name: string,
  all: readonly Subscription[],
  output: Output,
): Facts {
  const whenFull = output.wording({ table: 'when full:', plain: 'when full' });
  return all.map((each) => {
    const [title, other] =
      each.topic === name ? ['copies from', each.source] : ['copies to', each.topic];
    const only = filterText(each) && ` if ${filterText(each)}`;
    return [title, `${other}${only}; ${each.copied} copied; ${whenFull} ${whenFullText(each)}`];
  });
}

function whenFullText({ whenFull, deadLetterTo }: Subscription): string {
  return deadLetterTo === undefined ? whenFull : `${whenFull} to ${deadLetterTo}`;
}

/** Checks only the syntax, because the cluster validates the patterns. */
function parseMatch(text: string): unknown {
  if (text === 'none') return text;
  try {
    return JSON.parse(text);
  } catch {
    throw new InvalidArgumentError('Use JSON, such as {"attributes":{"type":[{"prefix":"a"}]}}.');
  }
}

/** Formats a filter as `country=de|at, paid=yes`, followed by any patterns. Returns an empty string if there is no filter. */
function filterText({ filter, match }: Subscription): string {
  return Object.entries(filter)
    .map(([name, values]) => `${name}=${values.join('|')}`)
    .concat(match === undefined ? [] : JSON.stringify(match))
    .join(', ');
}

function collectFilter(text: string, before: Filter = new Map()): Filter {
  if (text === 'none' && (before === 'none' || before.size === 0)) return text;
  if (text === 'none' || before === 'none')
    throw new InvalidArgumentError('"none" cannot be combined with another filter.');
  const [name, value] = parseAttribute(text);
  return new Map(before).set(name, [...(before.get(name) ?? []), value]);
}
