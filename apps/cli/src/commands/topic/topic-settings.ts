// Derives the options and the output of `rrmq topic` from the contract's table of topic settings.
import type { TopicInfo, TopicPatch } from '@rrmq/client';
import { BURST_MAX, COST_MAX } from '@rrmq/contract';
import {
  type SettingPath,
  TOPIC_SETTINGS,
  type TopicRateBody,
  type TopicSetting,
  buildSettings,
  fieldAt,
  listRates,
  readDuration,
  topicRateText,
  topicSettings,
} from '@rrmq/contract/internal';
import { InvalidArgumentError, Option } from 'commander';
import { type RrmqCommand, defined, isEmpty } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import type { Facts } from '../../output.ts';
import {
  formatBytes,
  formatDuration,
  parseBytes,
  parseDuration,
  parseInteger,
  parseJitter,
  parseLongDuration,
  parseMaxFailures,
} from '../../units.ts';
import { collectAttributes } from '../publish/one-message.ts';
import { type LimitOptions, collectKeys, collectRates, parseRateLimit } from './topic-limits.ts';

type Settings = TopicInfo['settings'];
type Parser = (text: string) => unknown;

/** The options that depend on each other. All other options are read through the table. */
export interface SettingOptions extends LimitOptions {
  readonly deadLetterTo?: string;
  readonly copyDeadTo?: string;
  readonly restartTtl?: 'on' | 'off';
  readonly tag?: Readonly<Record<string, string>>;
  readonly removeTag?: readonly string[];
}

/** The upper bound of a count that has no bound of its own. `parseInteger` reads at most 15 digits. */
const COUNT_MAX = 1e15;

/** The settings that are parsed differently from others of their kind. The node checks any remaining bounds. */
const PARSERS: Partial<Record<SettingPath, Parser>> = {
  leaseMs: parseDuration,
  'limits.maxInFlight': parseInteger(1, COUNT_MAX),
  'retention.completedMs': parseRetention(TOPIC_SETTINGS['retention.completedMs'].bounds),
  'deadRetention.maxAgeMs': parseRetention(TOPIC_SETTINGS['deadRetention.maxAgeMs'].bounds),
};

function parseRetention([min, max]: readonly [number, number]): Parser {
  return (text) => {
    const ms = readDuration(text) ?? 0;
    if (ms >= min && ms <= max) return ms;
    const range = `from ${formatDuration(min)} to ${formatDuration(max)}`;
    throw new InvalidArgumentError(`It must be "none" or a duration ${range}, such as 7d.`);
  };
}

/** A threshold of `null` turns its rule off, and an omitted one has its default. */
const isThreshold = (path: SettingPath): boolean => path.startsWith('alerts.');

const isOnByDefault = (path: SettingPath): boolean => TOPIC_SETTINGS[path].default === true;

const isKeyword = (value: unknown): boolean => value === 'none' || value === 'default';

/** Lets the keywords pass as text, because Commander would replace a `null` from a parser with an empty string. */
const orKeyword =
  (parse: Parser): Parser =>
  (text) =>
    isKeyword(text) ? text : parse(text);

/** Adds the options that `topic create` and `topic set` share. */
export const addSettingOptions = (command: RrmqCommand): RrmqCommand =>
  topicSettings.reduce(addOption, command);

function addOption(command: RrmqCommand, setting: TopicSetting): RrmqCommand {
  if (setting.flag === null) return command;
  const { flag, path } = setting;
  const help = setting.help + describeDefault(setting);
  const addNumber = (argument: string, parse: Parser): RrmqCommand =>
    command.option(`${flag} <${argument}>`, help, orKeyword(PARSERS[path] ?? parse));
  switch (setting.kind) {
    case 'duration':
      return addNumber('duration', parseLongDuration);
    case 'count':
      return addNumber('n', parseInteger(setting.bounds[0], setting.bounds[1] ?? COUNT_MAX));
    case 'size':
      return addNumber('size', parseBytes);
    case 'failures':
      return addNumber('n', parseMaxFailures);
    case 'fraction':
      return addNumber('fraction', parseJitter);
    case 'rate':
      return addBurstOption(addNumber('n/duration', parseRateLimit), flag, BURST_MAX);
    case 'rates':
      return addBurstOption(
        command.repeatable(`${flag} <rate>`, help, collectRates),
        flag,
        COST_MAX,
      );
    case 'choice':
      return command.choice(`${flag} <what>`, help, Object.keys(setting.choices));
    case 'switch':
      return command.choice(`${flag} <switch>`, help, ['on', 'off']);
    case 'topic':
      return command.option(`${flag} <topic>`, help);
    case 'exceptions':
      return command.repeatable(`${flag} <key>`, help, collectKeys);
    case 'tags':
      return command.repeatable(`${flag} <name=value>`, help, collectAttributes);
  }
}

const addBurstOption = (command: RrmqCommand, rateFlag: string, max: number): RrmqCommand =>
  command.option(
    `${rateFlag.replace('rate', 'burst')} <n>`,
    `Number of back-to-back deliveries that ${rateFlag} allows. A value above the default can exceed the rate (default: the number that the rate allows in 100ms, rounded up, at most the limit)`,
    orKeyword(parseInteger(1, max)),
  );

function describeDefault({ kind, default: value }: TopicSetting): string {
  if (typeof value === 'object') return '';
  if (kind === 'switch') return ` (default: ${value ? 'on' : 'off'})`;
  return ` (default: ${kind === 'duration' && value === 0 ? 'none' : formatValue(kind, value)})`;
}

/**
 * Converts the options to a patch, except for those that `buildLimitPatch` converts. A setting that is reset or turned
 * off becomes `null`. `before` is omitted for a new topic.
 * @throws {Failure} if the options conflict, or if `--restart-ttl on` has no dead-letter topic to apply to.
 */
export function buildPatch(options: SettingOptions, before?: Settings): TopicPatch {
  const patch: TopicPatch = buildSettings(({ path, kind, flag, default: preset }) => {
    if (flag === null || kind === 'rates' || path.startsWith('keys.')) return undefined;
    const given = fieldAt(options, new Option(flag).attributeName());
    if (kind === 'switch') return given && (given === 'on' || null);
    if (isThreshold(path) && given === 'default') return preset;
    if (kind === 'topic') return given === 'none' ? null : given;
    return kind !== 'choice' && isKeyword(given) ? null : given;
  });
  return defined({
    ...patch,
    retention: patch.retention && buildRetentionPatch(patch.retention, before?.retention),
    deadRetention:
      patch.deadRetention && buildRetentionPatch(patch.deadRetention, before?.deadRetention),
    tags: buildTagsPatch(options),
    copyDeadTo: buildCopyPatch(options),
    deadLetterTo: buildDeadLetterPatch(options, before),
  });
}

/** Returns the changed bounds, or turns retention off if they remove the last bound. */
function buildRetentionPatch<Bounds extends object>(
  bounds: Bounds,
  before?: object,
): Bounds | null | undefined {
  const after = Object.values({ ...before, ...bounds });
  if (after.some((bound) => bound !== null)) return bounds;
  return before === undefined ? undefined : null;
}

function buildTagsPatch(options: SettingOptions): TopicPatch['tags'] {
  const both = options.removeTag?.find((name) => Object.hasOwn(options.tag ?? {}, name));
  if (both !== undefined) {
    const what = `Tag "${both}" was passed to both --tag and --remove-tag.`;
    throw usageFailure(what, 'Remove one of the two options.');
  }
  const removed = (options.removeTag ?? []).map((name) => [name, null] as const);
  const tags = { ...Object.fromEntries(removed), ...options.tag };
  return isEmpty(tags) ? undefined : tags;
}

function buildCopyPatch({ copyDeadTo: topic }: SettingOptions): TopicPatch['copyDeadTo'] {
  if (topic === undefined) return undefined;
  return topic === 'none' ? null : { topic };
}

function buildDeadLetterPatch(
  { deadLetterTo, restartTtl }: SettingOptions,
  before: Settings | undefined,
): TopicPatch['deadLetterTo'] {
  if ((deadLetterTo ?? restartTtl) === undefined) return undefined;
  const topic = deadLetterTo === 'none' ? undefined : (deadLetterTo ?? before?.deadLetterTo?.topic);
  if (topic !== undefined) return { topic, ...(restartTtl && { restartTtl: restartTtl === 'on' }) };
  if (restartTtl !== 'on') return null;
  throw usageFailure('--restart-ttl needs a dead-letter topic.', 'Add --dead-letter-to TOPIC.');
}

function formatValue(kind: TopicSetting['kind'], value: unknown): string | undefined {
  if (value === undefined || typeof value === 'string') return value;
  if (value === null) return kind === 'failures' ? 'unlimited' : 'none';
  if (typeof value === 'boolean') return value ? 'on' : undefined;
  if (typeof value === 'number') {
    if (kind === 'duration') return formatDuration(value);
    return kind === 'size' ? formatBytes(value) : String(value);
  }
  return listRates(value as TopicRateBody | TopicRateBody[])
    .map(topicRateText)
    .join('; ');
}

/** Returns the display rows of one setting. A row has no text if the node omitted the setting. */
function describeSetting({ path, kind, flag }: TopicSetting, settings: Settings): Facts {
  if (flag === null) return [];
  if (kind === 'tags')
    return Object.entries(settings.tags ?? {}).map(([name, value]) => [`tag ${name}`, value]);
  if (kind === 'exceptions') {
    return Object.entries(settings.keys.exceptions).flatMap(([key, own]): Facts => [
      [`concurrency of ${key}`, formatValue('count', own.concurrency)],
      [`rate of ${key}`, formatValue('rate', own.rate)],
    ]);
  }
  const name = flag.slice(2).replaceAll('-', ' ').replace('dead letter', 'dead-letter');
  const value = readSetting(settings, path);
  return [[name, isOnByDefault(path) && value === false ? 'off' : formatValue(kind, value)]];
}

function readSetting(settings: Settings, path: SettingPath): unknown {
  const value = fieldAt(settings, path);
  const isOmittedDefault = value === undefined && (isThreshold(path) || isOnByDefault(path));
  return isOmittedDefault ? TOPIC_SETTINGS[path].default : value;
}

/** The settings that every topic shows. The others follow them, and only if they differ from their defaults. */
const BASIC = topicSettings.filter(({ feature }) => feature === 'base');
const OPTIONAL = topicSettings.filter((each) => !BASIC.includes(each));

const isLimit = ({ path, feature }: TopicSetting): boolean =>
  feature === 'deliveryLimits' || feature === 'sharedRates' || path === 'onCopied';

const describeCustom = (list: readonly TopicSetting[], settings: Settings): Facts =>
  list
    .filter((each) => readSetting(settings, each.path) !== each.default)
    .flatMap((each) => describeSetting(each, settings))
    .filter(([, text]) => text !== undefined);

/** Returns display rows for the delivery limits and `onCopied`, if they differ from their defaults. */
export const customLimitFacts = (settings: Settings): Facts =>
  describeCustom(OPTIONAL.filter(isLimit), settings);

/** Returns the display rows for the settings in `topic show`. */
export function settingFacts(settings: Settings): Facts {
  const basic = BASIC.flatMap((each) => describeSetting(each, settings));
  const others = OPTIONAL.filter((each) => !isLimit(each));
  return [...basic, ...describeCustom(others, settings), ...customLimitFacts(settings)];
}

/** Returns a row such as `1m → 30s` for each setting that changed. `inherited` describes a key without an exception. */
export function changeFacts(before: Settings, after: Settings, inherited: string): Facts {
  return [...BASIC, ...OPTIONAL].flatMap((setting): Facts => {
    const absent = setting.kind === 'exceptions' ? inherited : 'none';
    const earlier = new Map(describeSetting(setting, before));
    const later = new Map(describeSetting(setting, after));
    return [...new Set([...later.keys(), ...earlier.keys()])].flatMap((name): Facts => {
      const [from, to] = [earlier.get(name) ?? absent, later.get(name) ?? absent];
      // "none" can also be the value of a tag or the name of a topic.
      const isText = setting.kind === 'tags' || setting.kind === 'topic';
      const isSame = isText ? earlier.get(name) === later.get(name) : from === to;
      return isSame ? [] : [[name, `${from} → ${to}`]];
    });
  });
}
