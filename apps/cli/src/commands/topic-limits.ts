import type { TopicInfo, TopicPatch } from '@rrmq/client';
import {
  BURST_MAX,
  IN_FLIGHT_MAX,
  KEY_BYTES_MAX,
  RATE_LIMIT_MAX,
  RATE_PERIOD_MS_MAX,
} from '@rrmq/contract';
import { InvalidArgumentError } from 'commander';
import { type RrmqCommand, defined } from '../command.ts';
import { usageFailure } from '../failure.ts';
import type { Facts } from '../output.ts';
import { formatDuration, parseLongDuration, parseWhole } from '../units.ts';
import { isEmpty } from './topic-settings.ts';

type Settings = TopicInfo['settings'];
type Rate = NonNullable<Settings['rate']>;
type Given<Value> = Value | 'none' | 'default';

/** The limits of a topic and of its keys, and `onCopied`, as options of a command. */
export interface LimitOptions {
  readonly concurrency?: Given<number>;
  readonly rate?: Given<Omit<Rate, 'burst'>>;
  readonly burst?: Given<number>;
  readonly keyConcurrency?: Given<number>;
  readonly keyRate?: Given<Omit<Rate, 'burst'>>;
  readonly keyBurst?: Given<number>;
  readonly forKey?: readonly string[];
  readonly removeException?: readonly string[];
  readonly onCopied?: 'keep' | 'remove';
}

const orWord =
  <Value>(parse: (text: string) => Value) =>
  (text: string): Given<Value> =>
    text === 'none' || text === 'default' ? text : parse(text);

/** Adds a key to those that were given before. */
export function collectKeys(key: string, before: readonly string[] = []): string[] {
  if (key !== '' && Buffer.byteLength(key) <= KEY_BYTES_MAX) return [...before, key];
  throw new InvalidArgumentError(`It must have 1 to ${KEY_BYTES_MAX} bytes.`);
}

/** Adds an option for each of `LimitOptions` that a new topic takes. */
export function addLimitOptions(command: RrmqCommand): RrmqCommand {
  const count = orWord(parseWhole(1, IN_FLIGHT_MAX));
  const burst = orWord(parseWhole(1, BURST_MAX));
  const rate = orWord(parseRate);
  return command
    .option('--concurrency <n>', 'most messages handled at once; the others wait', count)
    .option('--rate <n/duration>', 'most deliveries in a time, e.g. 100/1m', rate)
    .option('--burst <n>', 'so many of --rate may go at once (default: evenly spread)', burst)
    .option(
      '--key-concurrency <n>',
      'most messages of each key handled at once, or none; only 1, the default, keeps their order',
      count,
    )
    .option('--key-rate <n/duration>', 'most deliveries of each key in a time', rate)
    .option('--key-burst <n>', 'so many of --key-rate may go at once', burst)
    .option(
      '--for-key <key>',
      'the --key-… options are an exception for this key; may be given several times',
      collectKeys,
    )
    .choice('--on-copied <what>', 'what becomes of a message that a subscriber has a copy of', [
      'keep',
      'remove',
    ]);
}

/** `100/1m`, or `100/m`. */
function parseRate(text: string): Omit<Rate, 'burst'> {
  const [, limit, number, unit] = /^(\d+)\/(\d+(?:\.\d+)?)?(ms|s|m|h|d)$/.exec(text) ?? [];
  if (unit === undefined)
    throw new InvalidArgumentError('It must be a rate such as 100/1m or 5/s.');
  const rate = { limit: Number(limit), periodMs: parseLongDuration(`${number ?? 1}${unit}`) };
  const isWithin = rate.limit <= RATE_LIMIT_MAX && rate.periodMs <= RATE_PERIOD_MS_MAX;
  if (rate.limit >= 1 && isWithin) return rate;
  const longest = formatDuration(RATE_PERIOD_MS_MAX);
  throw new InvalidArgumentError(`It must be 1 to ${RATE_LIMIT_MAX} in at most ${longest}.`);
}

/**
 * The options that were given, as a change of the settings `before`; without those, as settings of a new topic.
 * @throws {Failure} when the options contradict each other, or a burst has no rate.
 */
export function limitPatchOf(options: LimitOptions, before?: Settings): TopicPatch {
  const { concurrency, rate, burst, onCopied } = options;
  const keys = keysPatchOf(options, before?.keys);
  return defined({
    concurrency: typeof concurrency === 'string' ? null : concurrency,
    rate: ratePatchOf({ rate, burst }, before?.rate, '--burst goes with --rate'),
    keys: isEmpty(keys) ? undefined : keys,
    onCopied,
  });
}

function keysPatchOf(options: LimitOptions, before: Settings['keys']) {
  const { keyConcurrency, keyRate: rate, keyBurst: burst } = options;
  const { forKey = [], removeException = [] } = options;
  checkExceptions(options, before);
  // Within `keys`, `null` is no limit, and not the default.
  const concurrency =
    typeof keyConcurrency === 'string'
      ? { none: null, default: 1 }[keyConcurrency]
      : keyConcurrency;
  const limitsAfter = (earlier: Rate | null | undefined) =>
    defined({
      concurrency,
      rate: ratePatchOf({ rate, burst }, earlier, '--key-burst goes with --key-rate'),
    });
  const exceptions = Object.fromEntries([
    ...forKey.map((key) => [key, limitsAfter(before?.exceptions[key]?.rate)] as const),
    ...removeException.map((key) => [key, null] as const),
  ]);
  return {
    ...(forKey.length === 0 && limitsAfter(before?.rate)),
    ...(!isEmpty(exceptions) && { exceptions }),
  };
}

function checkExceptions(options: LimitOptions, before: Settings['keys']): void {
  const { keyConcurrency, keyRate, keyBurst, forKey = [], removeException = [] } = options;
  if (forKey.length === 0) return;
  if ((keyConcurrency ?? keyRate ?? keyBurst) === undefined) {
    throw usageFailure('--for-key has no limit', 'add --key-concurrency or --key-rate');
  }
  if (keyConcurrency === 'default' || keyRate === 'default') {
    const next =
      before === undefined
        ? 'leave that option out'
        : '--remove-exception gives a key the limits of all keys again';
    throw usageFailure('an exception has no default', next);
  }
  const both = forKey.find((key) => removeException.includes(key));
  if (both !== undefined) {
    throw usageFailure(`the exception for ${both} is both set and removed`, 'do one at a time');
  }
}

/** A burst alone changes the rate that is there; a burst that was set stays with a new rate. */
function ratePatchOf(
  { rate, burst }: { rate: LimitOptions['rate']; burst: LimitOptions['burst'] },
  before: Rate | null | undefined,
  withoutRate: string,
) {
  const isRemoved = typeof rate === 'string';
  if (typeof burst === 'number' && (isRemoved || !(rate ?? before))) {
    throw usageFailure(withoutRate, 'name a rate such as 100/1m, too');
  }
  if (isRemoved) return null;
  if (typeof burst === 'number') return { ...rate, burst };
  return burst !== undefined && before ? { ...rate, burst: null } : rate;
}

const countText = (count: number | null): string => String(count ?? 'none');

const rateText = (rate: Rate | null): string =>
  rate === null ? 'none' : `${rate.limit}/${formatDuration(rate.periodMs)}, burst ${rate.burst}`;

/** All limits and exceptions; nodes that tell none have the defaults. */
export function limitFacts(settings: Partial<Settings>): Facts {
  const { concurrency = null, rate = null, keys, onCopied = 'keep' } = settings;
  const exceptions = Object.entries(keys?.exceptions ?? {}).flatMap(([key, own]): Facts => [
    [
      `concurrency of ${key}`,
      own.concurrency === undefined ? undefined : countText(own.concurrency),
    ],
    [`rate of ${key}`, own.rate === undefined ? undefined : rateText(own.rate)],
  ]);
  return [
    ['concurrency', countText(concurrency)],
    ['rate', rateText(rate)],
    ['key concurrency', countText(keys === undefined ? 1 : keys.concurrency)],
    ['key rate', rateText(keys?.rate ?? null)],
    ...exceptions,
    ['on copied', onCopied],
  ];
}

/** Those of `limitFacts` that are not the default. */
export function chosenLimitFacts(settings: Settings): Facts {
  const defaults = new Map(limitFacts({}));
  return limitFacts(settings).filter(([name, text]) => defaults.get(name) !== text);
}
