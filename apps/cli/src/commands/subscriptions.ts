import type { Subscription } from '@rrmq/client';
import { type RrmqCommand, pointToHelp } from '../command.ts';
import type { Facts } from '../output.ts';
import type { Session } from '../session.ts';
import { type Column, field, numeric } from '../terminal/drawing.ts';
import { parseAttribute } from './publish/one-message.ts';

type Filter = ReadonlyMap<string, string[]>;

interface SubscribeOptions {
  readonly filter?: Filter;
  readonly whenFull: Subscription['whenFull'];
}

const columns: readonly Column<Subscription>[] = [
  field('source', 'from'),
  field('topic', 'to'),
  { title: 'filter', text: (subscription) => filterText(subscription) || '-' },
  field('whenFull', 'when full'),
  numeric('copied'),
];

/** `rrmq topic subscribe`, `unsubscribe` and `subscriptions` */
export function addSubscriptionCommands(topic: RrmqCommand): void {
  addSubscribe(topic);
  addUnsubscribe(topic);
  addList(topic);
}

function addSubscribe(topic: RrmqCommand): void {
  topic
    .command('subscribe')
    .description('give a topic a copy of what is published to another')
    .argument('<topic>', 'gets the copies')
    .argument('<source>', 'is published to')
    .option(
      '--filter <name=value>',
      'only messages with this attribute; may be given several times',
      collectFilter,
    )
    .choice(
      '--when-full <what>',
      'when the topic is full or paused: refuse the publish, or make the copy a dead letter',
      ['refuse', 'dead-letter'],
      'refuse',
    )
    .details(`
A message must have each attribute of the filter, with one of the values that
are given for it. Subscribing again replaces the filter and --when-full. The
source keeps its own messages, unless it has --on-copied remove.

Examples:
  $ rrmq topic subscribe audit orders
  $ rrmq topic subscribe mails orders --filter country=de --filter country=at
  $ rrmq topic subscribe statistics orders --when-full dead-letter`)
    .runConnected(async (session, name: string, source: string, options: SubscribeOptions) => {
      const { client, output, call } = session;
      const how = { filter: Object.fromEntries(options.filter ?? []), whenFull: options.whenFull };
      const made = await client.topics
        .subscribe(name, source, { ...call, ...how })
        .catch(pointToHelp('topic subscribe'));
      if (!output.isForPeople) return output.record(made, columns);
      const only = filterText(made) && ` with ${filterText(made)}`;
      return output.note(`${name} gets a copy of each new message of ${source}${only}`);
    });
}

function addUnsubscribe(topic: RrmqCommand): void {
  topic
    .command('unsubscribe')
    .description('end a subscription; the copies that were made stay')
    .argument('<topic>', 'gets the copies')
    .argument('<source>', 'is published to')
    .details(`
Examples:
  $ rrmq topic unsubscribe mails orders`)
    .runConnected(async ({ client, output, call }, name: string, source: string) => {
      await client.topics.unsubscribe(name, source, call);
      if (output.isForPeople) return output.note(`${name} gets no more copies from ${source}`);
      return output.record({ topic: name, source }, [
        field('source', 'from'),
        field('topic', 'to'),
      ]);
    });
}

function addList(topic: RrmqCommand): void {
  topic
    .command('subscriptions <topic>')
    .description('list from where a topic gets copies, and to where it gives them')
    .details(`
Examples:
  $ rrmq topic subscriptions orders
  $ rrmq topic subscriptions orders -o json | jq '.[].copied'`)
    .runConnected(async (session, name: string) => {
      const { output } = session;
      const all = await subscriptionsOf(session, name);
      if (all.length > 0 || !output.isForPeople) return output.records(all, columns);
      return output.note(`${name} has no subscriptions: rrmq topic subscribe makes one`);
    });
}

/** Those by which a topic gets copies, then those by which it gives them. */
export async function subscriptionsOf(
  { client, call }: Session,
  name: string,
): Promise<Subscription[]> {
  const { sources, subscribers } = await client.topics.subscriptions(name, call);
  return [...sources, ...subscribers];
}

/** One fact for each subscription of the topic `name`. */
export function subscriptionFacts(name: string, all: readonly Subscription[]): Facts {
  return all.map((each) => {
    const [title, other] =
      each.topic === name ? ['copies from', each.source] : ['copies to', each.topic];
    const only = filterText(each) && ` if ${filterText(each)}`;
    return [title, `${other}${only}; ${each.copied} copied; when full ${each.whenFull}`];
  });
}

/** `country=de|at, paid=yes`; empty without a filter. */
function filterText({ filter }: Subscription): string {
  return Object.entries(filter)
    .map(([name, values]) => `${name}=${values.join('|')}`)
    .join(', ');
}

function collectFilter(text: string, before: Filter = new Map()): Filter {
  const [name, value] = parseAttribute(text);
  return new Map(before).set(name, [...(before.get(name) ?? []), value]);
}
