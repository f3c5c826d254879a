import type { TopicInfo, TopicPatch } from '@rrmq/client';
import { KEY_BYTES_MAX, RATES_MAX, RATE_LIMIT_MAX, RATE_PERIOD_MS_MAX } from '@rrmq/contract';
import {
  TOPIC_SETTINGS,
  type TopicRateBody,
  isPlainRate,
  listRates,
  readTopicRate,
} from '@rrmq/contract/internal';
import { InvalidArgumentError } from 'commander';
import { defined, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { formatDuration, parseRate } from '../../units.ts';

type Settings = TopicInfo['settings'];
type Rate = NonNullable<Settings['keys']['rate']>;
type Given<Value> = Value | 'none' | 'default';

/** Command-line options for rate limits and per-key limits, which depend on each other. */
export interface LimitOptions {
  readonly rate?: Given<TopicRateBody[]>;
  readonly rateFrom?: string;
  readonly burst?: Given<number>;
  readonly keyConcurrency?: Given<number>;
  readonly keyRate?: Given<Omit<Rate, 'burst'>>;
  readonly keyBurst?: Given<number>;
  readonly keyHoldDuringCalls?: 'on' | 'off';
  readonly keyHoldWhileWaiting?: 'on' | 'off';
  readonly keyByPriority?: 'on' | 'off';
  readonly forKey?: readonly string[];
  readonly removeException?: readonly string[];
}

/** Validates a message key and appends it to the keys collected so far. */
export function collectKeys(key: string, before: readonly string[] = []): string[] {
  return [...before, parseKey(key)];
}

export function parseKey(key: string): string {
  if (key !== '' && Buffer.byteLength(key) <= KEY_BYTES_MAX) return key;
  throw new InvalidArgumentError(`It must be 1 to ${KEY_BYTES_MAX} bytes long.`);
}

export const parseRateLimit = (text: string): Omit<Rate, 'burst'> => checkBounds(parseRate(text));

function checkBounds(rate: Omit<Rate, 'burst'>): Omit<Rate, 'burst'> {
  const isWithin = rate.limit <= RATE_LIMIT_MAX && rate.periodMs <= RATE_PERIOD_MS_MAX;
  if (rate.limit >= 1 && isWithin) return rate;
  const longest = formatDuration(RATE_PERIOD_MS_MAX);
  throw new InvalidArgumentError(
    `The count must be from 1 to ${RATE_LIMIT_MAX}, and the period at most ${longest}.`,
  );
}

/** Parses one `--rate` option and appends it to the rates collected so far. The node checks the rates with a unit. */
export function collectRates(
  text: string,
  before?: Given<TopicRateBody[]>,
): Given<TopicRateBody[]> {
  const isKeyword = text === 'none' || text === 'default';
  if (typeof before === 'string' || (isKeyword && before !== undefined))
    throw new InvalidArgumentError('"none" and "default" cannot be combined with another --rate.');
  if (isKeyword) return text;
  const rate = readTopicRate(text);
  if (rate === undefined) {
    throw new InvalidArgumentError(
      'It must be a rate such as 100/min, 10/15m, "500 calls/min" or "400000 tokens/min, default cost 2000".',
    );
  }
  if (rate.unit === undefined) checkBounds(rate);
  if (before?.length === RATES_MAX)
    throw new InvalidArgumentError(`A topic can have at most ${RATES_MAX} rates.`);
  return [...(before ?? []), rate];
}

/**
 * Converts the limit options to a settings patch. `before` holds the current settings, and is omitted for a new topic.
 * @throws {Failure} if the options conflict, or if a burst size is set without a rate.
 */
export function buildLimitPatch(options: LimitOptions, before?: Settings): TopicPatch {
  const keys = buildKeysPatch(options, before?.keys);
  return defined({
    rate: buildTopicRatePatch(options, before),
    keys: isEmpty(keys) ? undefined : keys,
  });
}

/** Builds the patch for `rate`. The `--rate` options replace all rates of the topic. */
function buildTopicRatePatch({ rate, burst, rateFrom = 'none' }: LimitOptions, before?: Settings) {
  if (typeof rate === 'object' && rateFrom !== 'none') {
    throw usageFailure(
      '--rate cannot be combined with --rate-from.',
      'Set the rates on the topic that owns them.',
    );
  }
  if (typeof rate === 'string') return buildRatePatch({ rate, burst }, undefined, '--');
  const earlier = listRates<TopicRateBody>(before?.rate);
  const rates = rate ?? earlier;
  if (rates.length === 0 || isPlainRate(rates)) {
    const plain = isPlainRate(earlier) ? earlier[0] : undefined;
    return buildRatePatch({ rate: rate?.[0], burst }, plain, '--');
  }
  if (burst === undefined) return rate;
  if (rates.length > 1) {
    throw usageFailure(
      '--burst cannot be used with several rates.',
      'Add the burst to its rate, as in --rate "500 calls/min, burst 20".',
    );
  }
  return rates.map(({ burst: _replaced, ...each }) =>
    typeof burst === 'number' ? { ...each, burst } : each,
  );
}

function buildKeysPatch(options: LimitOptions, before: Settings['keys'] | undefined) {
  const { keyConcurrency, keyRate: rate, keyBurst: burst } = options;
  const { forKey = [], removeException = [] } = options;
  checkExceptions(options, before);
  // In the per-key settings, `null` means "no limit", not "reset to the default".
  const concurrency =
    typeof keyConcurrency === 'string'
      ? { none: null, default: TOPIC_SETTINGS['keys.concurrency'].default }[keyConcurrency]
      : keyConcurrency;
  const limitsAfter = (earlier: Rate | null | undefined) =>
    defined({
      concurrency,
      rate: buildRatePatch({ rate, burst }, earlier, '--key-'),
    });
  const exceptions = Object.fromEntries([
    ...forKey.map((key) => [key, limitsAfter(before?.exceptions[key]?.rate)] as const),
    ...removeException.map((key) => [key, null] as const),
  ]);
  return {
    ...(forKey.length === 0 && limitsAfter(before?.rate)),
    ...defined({
      holdDuringCalls: buildSwitchPatch(options.keyHoldDuringCalls),
      holdWhileWaiting: buildSwitchPatch(options.keyHoldWhileWaiting),
      byPriority: buildSwitchPatch(options.keyByPriority),
    }),
    ...(!isEmpty(exceptions) && { exceptions }),
  };
}

const buildSwitchPatch = (given: 'on' | 'off' | undefined): boolean | undefined =>
  given && given === 'on';

function checkExceptions(options: LimitOptions, before: Settings['keys'] | undefined): void {
  const { keyConcurrency, keyRate, keyBurst, forKey = [], removeException = [] } = options;
  if (forKey.length === 0) return;
  const flag =
    (options.keyByPriority && '--key-by-priority') ??
    (options.keyHoldWhileWaiting && '--key-hold-while-waiting') ??
    (options.keyHoldDuringCalls && '--key-hold-during-calls');
  if (flag !== undefined) {
    throw usageFailure(
      `${flag} applies to all keys, so it cannot be used with --for-key.`,
      'Set it in a separate command.',
    );
  }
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
function buildRatePatch(
  { rate, burst }: { rate: LimitOptions['keyRate']; burst: LimitOptions['burst'] },
  before: object | null | undefined,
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
