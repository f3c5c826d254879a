import type { TopicInfo } from '@rrmq/client';
import { fieldAt } from '@rrmq/contract/internal';

/** Size limit of a configuration file. It fits the largest number of schedules that a cluster can have, if they are small. */
export const FILE_MIB_MAX = 4;
export const FILE_BYTES_MAX = FILE_MIB_MAX * 1024 * 1024;

export interface ApplyOptions {
  readonly file: readonly string[];
  readonly dryRun?: true;
  readonly prune?: true;
  readonly yes?: true;
}

/** The settings of a resource in canonical form. Equal settings serialize to the same JSON. */
export type Fields = Readonly<Record<string, unknown>>;

/** Identifies a resource. The `name` of a subscription is the topic that receives the copies. */
export type Identity =
  | { readonly kind: 'topic' | 'schedule'; readonly name: string; readonly source?: undefined }
  | { readonly kind: 'subscription'; readonly name: string; readonly source: string };

export type Kind = Identity['kind'];

/** A topic, subscription or schedule, from either a file or a cluster. */
export type Resource = Identity & {
  readonly fields: Fields;
  /** A topic as the cluster reported it, with its version and statistics. */
  readonly info?: TopicInfo;
  /** The ETag of a schedule or subscription that was read from a cluster. */
  readonly etag?: string | undefined;
  /** Whether this is a one-off schedule that has already run. */
  readonly isFinished?: boolean;
  /** Whether this is the schedule of a periodic task, which its workers store. */
  readonly isPeriodic?: boolean;
  /** Whether this is a topic whose file omits `keys.exceptions`, so that it keeps the limits of single keys. */
  readonly keepsKeyLimits?: boolean;
  /** Whether this is a topic with subscriptions that the token cannot see. */
  readonly hasHiddenSubscriptions?: boolean;
  /** The paths of the fields that the cluster reports and this release does not know. `fields` lacks them. */
  readonly unknownPaths?: readonly string[];
};

/** Resources by the result of `labelOf`. */
export type Resources = ReadonlyMap<string, Resource>;

/** Names a resource for the user. No two resources have the same label. */
export function labelOf({ kind, name, source }: Identity): string {
  const from = source === undefined ? '' : ` from ${JSON.stringify(source)} to`;
  return `${kind}${from} ${JSON.stringify(name)}`;
}

/** Returns a sentence that names the settings of a resource that this release does not know, if it has any. */
export function describeUnknown(resource: Resource | undefined): string | undefined {
  if (!resource?.unknownPaths?.length) return undefined;
  return `The ${labelOf(resource)} has settings that this release of rrmq does not know: ${resource.unknownPaths.join(', ')}.`;
}

/** Returns whether a resource belongs in a file. An export omits the others, and `--prune` spares them. */
export const isDeclarable = ({ isFinished, isPeriodic }: Resource): boolean =>
  isFinished !== true && isPeriodic !== true;

/** Returns whether a file manages a resource. Topics have no such mark, so all of them count as managed. */
export const isManaged = ({ fields }: Pick<Resource, 'fields'>): boolean =>
  fields['managed'] !== false;

export const topicLabel = (name: string): string => labelOf({ kind: 'topic', name });

export const ofKind = (resources: Resources, kind: Kind): Resource[] =>
  [...resources.values()].filter((each) => each.kind === kind);

export const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Returns the topics that a resource needs, each with the path of the field that names it. */
export function referencesOf(resource: Resource): (readonly [path: string, topic: string])[] {
  if (resource.kind === 'subscription') {
    const { deadLetterTo, keepIfMissing } = resource.fields;
    return [
      ...(keepIfMissing === true ? [] : [['topic', resource.name] as const]),
      ['source', resource.source],
      ...(typeof deadLetterTo === 'string' ? [['deadLetterTo', deadLetterTo] as const] : []),
    ];
  }
  const paths =
    resource.kind === 'topic' ? ['deadLetterTo.topic', 'copyDeadTo.topic', 'rateFrom'] : ['topic'];
  return paths.flatMap((path) => {
    const topic = fieldAt(resource.fields, path);
    return typeof topic === 'string' ? [[path, topic] as const] : [];
  });
}
