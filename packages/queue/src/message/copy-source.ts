// A subscription with `recordSource` describes the original of each copy in a typed attribute of that copy.
import { ATTRIBUTES_MAX, TYPED_ATTRIBUTES_BYTES_MAX } from '../limits.ts';
import { type JobFields, typedCostOf } from './job-fields.ts';
import { isObject, parseJson } from './patterns.ts';

export const SOURCE_ATTRIBUTE = 'rrmq.source';

/** Patterns ignore attributes of this type. */
const TYPE = 'JSON';

export interface CopySource {
  /** The source topic of the subscription. */
  readonly source: string;
  /** The topic number and sequence that the publish returned. */
  readonly topicNumber: number;
  readonly sequence: number;
  /** Time of the publish in ms since the Unix epoch. */
  readonly publishedAt: number;
}

/** Adds the source to the job fields of a copy, unless their typed attributes are at a limit. */
export function withCopySource(job: JobFields | undefined, given: CopySource): JobFields {
  const { source, topicNumber, sequence, publishedAt } = given;
  const value = Buffer.from(JSON.stringify({ source, topicNumber, sequence, publishedAt }));
  const others = job?.typedAttributes?.filter(({ name }) => name !== SOURCE_ATTRIBUTE) ?? [];
  const fields = {
    ...job,
    typedAttributes: [...others, { name: SOURCE_ATTRIBUTE, type: TYPE, value }],
  };
  const fits = others.length < ATTRIBUTES_MAX && typedCostOf(fields) <= TYPED_ATTRIBUTES_BYTES_MAX;
  return fits ? fields : { ...job };
}

/** Reads the source of a copy. A producer can set the same attribute, so its value is validated. */
export function readCopySource(job: JobFields | undefined): CopySource | undefined {
  const found = job?.typedAttributes?.find(
    ({ name, type }) => name === SOURCE_ATTRIBUTE && type === TYPE,
  );
  const json = found && parseJson(found.value.toString());
  if (!isObject(json)) return undefined;
  const { source, topicNumber, sequence, publishedAt } = json;
  const hasId = typeof topicNumber === 'number' && typeof sequence === 'number';
  return hasId && typeof source === 'string' && typeof publishedAt === 'number'
    ? { source, topicNumber, sequence, publishedAt }
    : undefined;
}
