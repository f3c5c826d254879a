// Serializes the fields of jobs. Results and progress are embedded as they were sent, so that large integers survive.
import { StringDecoder } from 'node:string_decoder';
import type { ChildCounts } from '@rrmq/contract/internal';
import { type QueueView, messageId } from '@rrmq/queue';
import {
  type Flow,
  type FlowStep,
  type JobFields,
  countRedrives,
  explainDroppedResult,
  isChildPosition,
  isDroppedResult,
  isTypedResult,
  readResultTypes,
  toChildIndex,
  withoutResultTypes,
} from '@rrmq/queue/internal';
import { overridesBody } from './retry-fields.ts';
import { typedAttributesBody } from './typed-attributes.ts';

export const flowId = (flow: number): string => `flow-${flow}`;

/** Returns the number in a flow ID, or `undefined` if the ID is malformed. */
export function parseFlowId(id: string): number | undefined {
  const [, digits] = /^flow-([1-9]\d{0,14})$/.exec(id) ?? [];
  return digits === undefined ? undefined : Number(digits);
}

/** Returns the field `children` of the job that owns a flow, if the job has called any. */
export function describeChildCounts(flow: Flow | undefined): { children?: ChildCounts } {
  if (flow?.children === undefined) return {};
  const { total, completed, failed, leftOut } = flow.children;
  return { children: { total, completed, failed, ...(leftOut !== undefined && { leftOut }) } };
}

/** Serializes the properties of an object, each preceded by a comma. */
export function fieldsText(fields: object): string {
  const text = JSON.stringify(fields).slice(1, -1);
  return text === '' ? '' : `,${text}`;
}

/** Returns the description of a wait as JSON text. `flow` is the own flow of its job. */
export const findDescription = (
  { flows }: QueueView,
  flow: number,
  { name, durable }: FlowStep,
): string | undefined =>
  durable?.descriptionBytes === undefined ? undefined : flows.description(flow, name);

/** Adds a description to a serialized object. It is not parsed, so that its numbers stay exact. */
export const withDescription = (object: string, description: string | undefined): string =>
  description === undefined ? object : `${object.slice(0, -1)},"description":${description}}`;

/** Serializes the types of a result, preceded by a comma. Returns nothing if the result has none. */
export const typesText = (stored: Buffer): string =>
  isTypedResult(stored) ? `,"resultTypes":${readResultTypes(stored).toString()}` : '';

/** Serializes a property whose value is stored JSON, preceded by a comma. Returns nothing if there is no value. */
export function storedText(name: 'result' | 'progress', json: Buffer | undefined): string {
  if (json === undefined) return '';
  return isDroppedResult(json)
    ? `,"droppedResult":${explainDroppedResult(json)}`
    : `,"${name}":${withoutResultTypes(json).toString()}${typesText(json)}`;
}

/** Serializes the options, the typed attributes, the flow and the identity of a message. */
export function jobText(job: JobFields): string {
  const { original, replayOf } = job.links ?? {};
  const { step = replayOf, dedupUntil } = job;
  const flow = step && {
    id: flowId(step.flow),
    step: step.name,
    ...(isChildPosition(step.position) && { index: toChildIndex(step.position) }),
    ...(replayOf && { replay: true }),
  };
  const ids = original && {
    originalId: messageId(original.topicNumber, original.sequence),
    redrives: countRedrives(job) || undefined,
    dedupId: original.dedupId,
  };
  const typedAttributes = job.typedAttributes && typedAttributesBody(job.typedAttributes);
  return fieldsText({ ...overridesBody(job), dedupUntil, typedAttributes, flow, ...ids });
}

/** Serializes the preview that replaces a result, if the result is longer than `previewBytes`. */
export function resultPreviewText(result?: Buffer, previewBytes = Infinity): string | undefined {
  const json = result && withoutResultTypes(result);
  if (json === undefined || json.length <= previewBytes || isDroppedResult(json)) return undefined;
  return fieldsText({ resultBytes: json.length, resultPreview: textStart(json, previewBytes) });
}

/** Decodes the start of UTF-8 text, without a trailing partial character. */
export const textStart = (bytes: Buffer, bytesMax: number): string =>
  new StringDecoder().write(bytes.subarray(0, bytesMax));
