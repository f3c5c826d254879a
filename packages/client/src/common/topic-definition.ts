import type { PutTopicBody } from '@rrmq/contract/internal';
import { topicNameProblem } from './api-schemas.ts';
import { settingGroups } from './api-summary.computed.ts';
import { invalidCall, invalidTopicName } from './error.ts';
import { type JobDefinitions, type JobTypes, checkJobs, validateByName } from './named-jobs.ts';
import { type OptionRules, checkOptions, isObject } from './option-check.ts';
import { OPTIONS } from './option-names.ts';
import {
  BodySchema,
  type Validator,
  type StandardSchema,
  checkSchema,
  isSchema,
} from './schema.ts';

/** The key under which a handle or a definition offers its schema, also to other copies of the SDK. */
export const SCHEMA = Symbol.for('rrmq.topic-schema');

/** The key under which a handle or a definition offers the settings that it was defined with. */
export const SETTINGS = Symbol.for('rrmq.topic-settings');

/** The key under which a handle or a definition offers the schema of its results. */
export const RESULT_SCHEMA = Symbol.for('rrmq.topic-result-schema');

interface TopicObject {
  readonly name: string;
  readonly [SCHEMA]: Validator<unknown> | undefined;
  readonly [RESULT_SCHEMA]?: Validator<unknown> | undefined;
  readonly [SETTINGS]?: DefinedSettings | undefined;
}

/** A topic name, a definition from `defineTopic`, or a handle from `client.topic`. */
export type TopicTarget = string | TopicObject;

interface Targets {
  readonly deadLetterTo?: unknown;
  readonly copyDeadTo?: unknown;
  readonly rateFrom?: unknown;
}

/** Topic settings in which a target topic can also be a definition or a handle. */
export type WithTargets<Settings extends Targets> = Omit<Settings, keyof Targets> & {
  readonly rateFrom?: Settings['rateFrom'] | TopicTarget;
  readonly copyDeadTo?: Settings['copyDeadTo'] | { readonly topic: TopicTarget };
  readonly deadLetterTo?:
    | Settings['deadLetterTo']
    | { readonly topic: TopicTarget; readonly restartTtl?: boolean | undefined };
};

/** The settings that name another topic in their field `topic`. */
const TARGET_SETTINGS = ['deadLetterTo', 'copyDeadTo'] as const;

/** Returns the topics that must exist before a topic can have these settings. */
export const listTargets = (settings: DefinedSettings): TopicTarget[] =>
  [...TARGET_SETTINGS.map((name) => settings[name]?.topic), settings.rateFrom].flatMap(
    (target) => target ?? [],
  );

export type DefinedSettings = WithTargets<PutTopicBody>;

export interface DefineTopicOptions<Body = unknown, Result = unknown, Input = Body> {
  /** A Standard Schema validator for message bodies. */
  readonly schema?: StandardSchema<Input, Body> | undefined;
  /** A Standard Schema validator for results. It must accept its own output after conversion to JSON. */
  readonly result?: StandardSchema<unknown, Result> | undefined;
  /** The settings with which `client.topics.ensure` creates the topic. */
  readonly settings?: DefinedSettings | undefined;
}

/** A topic's name, types and initial settings. Create a definition with {@link defineTopic}. */
export interface TopicDefinition<
  Body = unknown,
  Result = unknown,
  Input = Body,
> extends TopicObject {
  readonly schema: StandardSchema<Input, Body> | undefined;
  readonly result: StandardSchema<unknown, Result> | undefined;
  readonly settings: DefinedSettings;
}

export interface DefineNamedTopicOptions<Jobs extends JobDefinitions> extends Pick<
  DefineTopicOptions,
  'settings'
> {
  /** The body and the result for each job name. Publishing any other name fails. */
  readonly jobs: Jobs;
}

/** The definition of a topic whose jobs have names. */
export interface NamedTopicDefinition<
  Jobs extends JobDefinitions = JobDefinitions,
> extends TopicDefinition<
  JobTypes<Jobs[keyof Jobs]>['body'],
  unknown,
  JobTypes<Jobs[keyof Jobs]>['input']
> {
  readonly jobs: Jobs;
}

/** Describes a topic that has a body type and a result type for each job name. */
export function defineTopic<Jobs extends JobDefinitions>(
  name: string,
  options: DefineNamedTopicOptions<Jobs>,
): NamedTopicDefinition<Jobs>;
/**
 * Describes a topic without a client, so that producers and workers can share one typed module. Pass the definition
 * wherever the SDK takes a topic name. Without validators, state the types as `defineTopic<Body, Result>(name)`.
 * @throws {RrmqError} `invalid-topic-name` or `invalid-parameter`
 */
export function defineTopic<Body = unknown, Result = unknown, Input = Body>(
  name: string,
  options?: DefineTopicOptions<Body, Result, Input>,
): TopicDefinition<Body, Result, Input>;
export function defineTopic(
  name: string,
  options: DefineTopicOptions & { readonly jobs?: JobDefinitions } = {},
): TopicDefinition {
  const problem = topicNameProblem(name);
  if (problem !== undefined) throw invalidTopicName(problem);
  if (isSchema(options))
    throw invalidCall('invalid-parameter', 'Pass the schema as defineTopic(name, { schema }).');
  checkOptions('defineTopic()', options, OPTIONS.defineTopic);
  const { schema, result, jobs, settings = {} } = options;
  checkSettings('The settings object of defineTopic()', settings ?? {}, OPTIONS.settings);
  if (jobs !== undefined && (schema ?? result) !== undefined)
    throw invalidCall('invalid-parameter', 'With jobs, set schema and result for each job name.');
  if (jobs !== undefined) checkJobs(jobs);
  if (result !== undefined) checkSchema('result', result);
  const checked = schema === undefined ? undefined : new BodySchema(name, schema);
  return Object.freeze({
    name,
    schema,
    result,
    settings,
    ...(jobs && { jobs }),
    [SCHEMA]: jobs ? validateByName(name, jobs, 'schema') : checked,
    [RESULT_SCHEMA]: jobs
      ? validateByName(name, jobs, 'result')
      : result && new BodySchema(name, result),
    [SETTINGS]: settings,
  });
}

/** Refuses unknown settings, also nested ones. If the topic already exists, no request would show them to the cluster. */
export function checkSettings(subject: string, settings: object, rules: OptionRules): void {
  checkOptions(subject, settings, rules);
  for (const [path, known] of Object.entries(settingGroups)) {
    let group: unknown = settings;
    for (const name of path.split('.')) group = Reflect.get(Object(group), name);
    for (const each of [group].flat())
      if (isObject(each)) checkOptions(`The setting ${path}`, each, { known });
  }
}

export const isTopicObject = (target: unknown): target is TopicObject =>
  typeof target === 'object' && target !== null && SCHEMA in target;

/** Returns the name of a topic. Invalid values pass through, so that the request's validation reports them. */
export function topicName(target: TopicTarget): string;
export function topicName(target: TopicTarget | undefined): string | undefined;
export function topicName(target: TopicTarget | undefined): string | undefined {
  return isTopicObject(target) ? target.name : target;
}

/** Returns the settings of a definition, with each setting in `overrides` replaced. */
export function definedSettings(
  target: TopicTarget,
  overrides: DefinedSettings = {},
): DefinedSettings {
  return isTopicObject(target) ? { ...target[SETTINGS], ...overrides } : overrides;
}

/** Replaces a definition or a handle in `deadLetterTo`, `copyDeadTo` and `rateFrom` with its name. */
export function resolveTargets<Settings extends Targets>(
  settings: WithTargets<Settings>,
): Settings {
  const resolved = TARGET_SETTINGS.flatMap((setting): [string, unknown][] => {
    const to = (settings as DefinedSettings | null)?.[setting];
    return isTopicObject(to?.topic) ? [[setting, { ...to, topic: to.topic.name }]] : [];
  });
  const owner = (settings as DefinedSettings | null)?.rateFrom;
  if (isTopicObject(owner)) resolved.push(['rateFrom', owner.name]);
  return (
    resolved.length === 0 ? settings : { ...settings, ...Object.fromEntries(resolved) }
  ) as Settings;
}
