// The settings of `rrmq topic` that need cluster version 9.
import type { TopicInfo, TopicPatch } from '@rrmq/client';
import { type RrmqCommand, defined } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { Facts } from '../output.ts';
import { formatDuration, parseLongDuration } from '../units.ts';
import { collectAttributes } from './publish/one-message.ts';
import { isEmpty } from './topic-settings.ts';

type Settings = TopicInfo['settings'];

const SWITCH = ['on', 'off'] as const;
type Switch = (typeof SWITCH)[number];

export interface FeatureOptions {
  readonly deadLetterTo?: string;
  readonly restartTtl?: Switch;
  readonly lateAcks?: Switch;
  readonly dedupStrict?: Switch;
  readonly delay?: number;
  readonly tag?: Readonly<Record<string, string>>;
  readonly removeTag?: readonly string[];
}

export function addFeatureOptions(command: RrmqCommand): RrmqCommand {
  return command
    .option(
      '--dead-letter-to <topic>',
      'Move messages that run out of attempts or are rejected to this topic (default: none)',
    )
    .choice(
      '--restart-ttl <switch>',
      "Count the dead-letter topic's TTL from the move instead of the first publish (default: off)",
      SWITCH,
    )
    .choice(
      '--late-acks <switch>',
      'Accept an ack after its lease has ended, until the next delivery (default: off)',
      SWITCH,
    )
    .choice(
      '--dedup-strict <switch>',
      'End the deduplication window even if the message is still in the topic (default: off)',
      SWITCH,
    )
    .option(
      '--delay <duration>',
      'Delay for new messages that set none, e.g. 30s (default: none)',
      (text) => (text === 'none' || text === 'default' ? 0 : parseLongDuration(text)),
    )
    .repeatable(
      '--tag <name=value>',
      'Add a tag or change its value (repeatable)',
      collectAttributes,
    );
}

/**
 * Converts the options to a patch. A setting that is off becomes `null`, which earlier releases also accept.
 * @throws {Failure} if the options conflict, or if `--restart-ttl on` has no dead-letter topic to apply to.
 */
export function featurePatchOf(options: FeatureOptions, before?: Settings): TopicPatch {
  const flagOf = (given: Switch | undefined) => given && (given === 'on' || null);
  const both = options.removeTag?.find((name) => Object.hasOwn(options.tag ?? {}, name));
  if (both !== undefined) {
    const what = `Tag "${both}" was passed to both --tag and --remove-tag.`;
    throw usageFailure(what, 'Remove one of the two options.');
  }
  const removed = (options.removeTag ?? []).map((name) => [name, null] as const);
  const tags = { ...Object.fromEntries(removed), ...options.tag };
  return defined({
    deadLetterTo: targetOf(options, before),
    lateAcks: flagOf(options.lateAcks),
    dedupStrict: flagOf(options.dedupStrict),
    delayMs: options.delay === 0 ? null : options.delay,
    tags: isEmpty(tags) ? undefined : tags,
  });
}

function targetOf(
  { deadLetterTo, restartTtl }: FeatureOptions,
  before: Settings | undefined,
): TopicPatch['deadLetterTo'] {
  if ((deadLetterTo ?? restartTtl) === undefined) return undefined;
  const topic = deadLetterTo === 'none' ? undefined : (deadLetterTo ?? before?.deadLetterTo?.topic);
  if (topic !== undefined) return { topic, ...(restartTtl && { restartTtl: restartTtl === 'on' }) };
  if (restartTtl !== 'on') return null;
  throw usageFailure('--restart-ttl needs a dead-letter topic.', 'Add --dead-letter-to TOPIC.');
}

/** Returns display rows for the settings that are on. */
export function featureFacts(settings: Settings): Facts {
  const { deadLetterTo, lateAcks, dedupStrict, delayMs, tags = {} } = settings;
  const textOf = (isOn: boolean | undefined) => (isOn === true ? 'on' : undefined);
  return [
    ['dead-letter to', deadLetterTo?.topic],
    ['restart ttl', textOf(deadLetterTo?.restartTtl)],
    ['late acks', textOf(lateAcks)],
    ['dedup strict', textOf(dedupStrict)],
    ['delay', delayMs === undefined ? undefined : formatDuration(delayMs)],
    ...Object.entries(tags).map(([name, value]) => [`tag ${name}`, value] as const),
  ];
}
