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
import { formatDuration, parseInteger, parseRate } from '../units.ts';
import { isEmpty } from './topic-settings.ts';

type Settings = TopicInfo['settings'];
type Rate = NonNullable<Settings['rate']>;
type Given<Value> = Value | 'none' | 'default';

/** Command-line options for rate limits, concurrency limits and `onCopied`. */
export interface LimitOptions {
  readonly concurrency?: Given<number>;
  readonly rate?: Given<Omit<Rate, 'burst'>>;
  readonly burst?: Given<number>;
  readonly keyConcurrency?: Given<number>;
  readonly keyRate?: Given<Omit<Rate, 'burst'>>;
  readonly keyBurst?: Given<number>;
  readonly forKey?: readonly string[];
  readonly removeException?: readonly string[];
  readonly onCopied?: 'keep' | 'remove' | 'remove-all';
}

const orKeyword =
  <Value>(parse: (text: string) => Value) =>
  (text: string): Given<Value> =>
    text === 'none' || text === 'default' ? text : parse(text);

/** Validates a message key and appends it to the keys collected so far. */
export function collectKeys(key: string, before: readonly string[] = []): string[] {
  return [...before, parseKey(key)];
}

export function parseKey(key: string): string {
  if (key !== '' && Buffer.byteLength(key) <= KEY_BYTES_MAX) return key;
  throw new InvalidArgumentError(`It must be 1 to ${KEY_BYTES_MAX} bytes long.`);
}

/** Adds the limit options that `topic create` and `topic set` share. */
export function addLimitOptions(command: RrmqCommand): RrmqCommand {
  const count = orKeyword(parseInteger(1, IN_FLIGHT_MAX));
  const burst = orKeyword(parseInteger(1, BURST_MAX));
  const rate = orKeyword(parseRateLimit);
  return command
    .option(
      '--concurrency <n>',
      'Maximum number of messages processed concurrently (default: no limit)',
      count,
    )
    .option(
      '--rate <n/duration>',
      'Maximum delivery rate, e.g. 100/min or 10/15s (default: no limit)',
      rate,
    )
    .option(
      '--burst <n>',
      'Number of back-to-back deliveries that --rate allows. A value above the default can exceed the rate (default: the number that the rate allows in 100ms, rounded up, at most the limit)',
      burst,
    )
    .option(
      '--key-concurrency <n>',
      'Maximum number of messages processed concurrently per key, or "none"; messages stay in order only if this is 1 (default: 1)',
      count,
    )
    .option(
      '--key-rate <n/duration>',
      'Maximum delivery rate per key, e.g. 5/min or 1/10s (default: no limit)',
      rate,
    )
    .option(
      '--key-burst <n>',
      'Number of back-to-back deliveries that --key-rate allows. A value above the default can exceed the rate (default: the number that the rate allows in 100ms, rounded up, at most the limit)',
      burst,
    )
    .repeatable(
      '--for-key <key>',
      'Apply the --key-* options to this key only, as an exception to the limits for other keys (repeatable)',
      collectKeys,
    )
    .choice(
      '--on-copied <what>',
      'What to do with the original message after it is copied to a subscriber; remove-all also removes messages that no subscriber takes (default: keep)',
      ['keep', 'remove', 'remove-all'],
    );
}

function parseRateLimit(text: string): Omit<Rate, 'burst'> {
  const rate = parseRate(text);
  const isWithin = rate.limit <= RATE_LIMIT_MAX && rate.periodMs <= RATE_PERIOD_MS_MAX;
  if (rate.limit >= 1 && isWithin) return rate;
  const longest = formatDuration(RATE_PERIOD_MS_MAX);
  throw new InvalidArgumentError(
    `The count must be from 1 to ${RATE_LIMIT_MAX}, and the period at most ${longest}.`,
  );
}

/**
 * Converts the limit options to a settings patch. `before` holds the current settings, and is omitted for a new topic.
 * @throws {Failure} if the options conflict, or if a burst size is set without a rate.
 */
export function limitPatchOf(options: LimitOptions, before?: Settings): TopicPatch {
  const { concurrency, rate, burst, onCopied } = options;
  const keys = keysPatchOf(options, before?.keys);
  return defined({
    concurrency: typeof concurrency === 'string' ? null : concurrency,
    rate: ratePatchOf({ rate, burst }, before?.rate, '--'),
    keys: isEmpty(keys) ? undefined : keys,
    onCopied,
  });
}

function keysPatchOf(options: LimitOptions, before: Settings['keys']) {
  const { keyConcurrency, keyRate: rate, keyBurst: burst } = options;
  const { forKey = [], removeException = [] } = options;
  checkExceptions(options, before);
  // In the per-key settings, `null` means "no limit", not "reset to the default".
  const concurrency =
    typeof keyConcurrency === 'string'
      ? { none: null, default: 1 }[keyConcurrency]
      : keyConcurrency;
  const limitsAfter = (earlier: Rate | null | undefined) =>
    defined({
      concurrency,
      rate: ratePatchOf({ rate, burst }, earlier, '--key-'),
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
    throw usageFailure(
      '--for-key was passed without a limit for that key.',
      'Add --key-concurrency or --key-rate.',
    );
  }
  if (keyConcurrency === 'default' || keyRate === 'default') {
    const hint =
      before === undefined
        ? 'Omit the option to use the same limit as other keys.'
        : 'Use --remove-exception to give the key the same limits as other keys.';
    throw usageFailure('The value "default" cannot be used with --for-key.', hint);
  }
  const both = forKey.find((key) => removeException.includes(key));
  if (both !== undefined) {
    throw usageFailure(
      `Key "${both}" was passed to both --for-key and --remove-exception.`,
      'Remove one of the two options.',
    );
  }
}

/**
 * Builds the patch for a rate limit. If only a burst size is passed, the current rate is kept. If only a rate is
 * passed, any custom burst size is kept.
 */
function ratePatchOf(
  { rate, burst }: { rate: LimitOptions['rate']; burst: LimitOptions['burst'] },
  before: Rate | null | undefined,
  flagPrefix: '--' | '--key-',
) {
  const isRemoved = typeof rate === 'string';
  if (typeof burst === 'number' && (isRemoved || !(rate ?? before))) {
    throw usageFailure(
      `${flagPrefix}burst can only be used with ${flagPrefix}rate.`,
      `Add a rate, such as ${flagPrefix}rate 100/1m.`,
    );
  }
  if (isRemoved) return null;
  if (typeof burst === 'number') return { ...rate, burst };
  return burst !== undefined && before ? { ...rate, burst: null } : rate;
}

const countText = (count: number | null): string => String(count ?? 'none');

const rateText = (rate: Rate | null): string =>
  rate === null ? 'none' : `${rate.limit}/${formatDuration(rate.periodMs)}, burst ${rate.burst}`;

/**
 * Returns display rows for all limits and per-key exceptions. If an older node omits a field, the default value is
 * shown.
 */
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

/** Returns the rows of `limitFacts` that differ from the defaults. */
export function customLimitFacts(settings: Settings): Facts {
  const defaults = new Map(limitFacts({}));
  return limitFacts(settings).filter(([name, text]) => defaults.get(name) !== text);
}
