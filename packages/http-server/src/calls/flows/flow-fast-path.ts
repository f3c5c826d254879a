import { STEP_NAME_BYTES_MAX, TOPIC_NAME_BYTES_MAX } from '@rrmq/contract';
import {
  type ParsedBody,
  type PublishFlowBody,
  publishFlowBodySchema,
} from '@rrmq/contract/internal';
import { JsonBytes, isObject } from '../../json/parse-json.ts';
import { parseKnownFields } from '../../request/unused-input.ts';
import { isShortText } from '../publishing/message-fast-path.ts';

/** A flow with this many steps, each with this many dependencies, is within the limit on dependencies. */
const LIST_LENGTH_MAX = 100;

/**
 * Validates the body of a flow. The schema takes a tenth of a node's time for small flows, so it is skipped for a flow
 * without options. For any input accepted that way, the schema must produce the same result.
 */
export function parseFlowBody(value: unknown): ParsedBody<PublishFlowBody> {
  return isPlainFlow(value) ? { ok: true, value } : parseKnownFields(publishFlowBodySchema, value);
}

function isPlainFlow(value: unknown): value is PublishFlowBody {
  if (!isObject(value) || Object.keys(value).length !== 1) return false;
  const { messages } = value;
  return isShortList(messages) && messages.length > 0 && messages.every(isPlainStep);
}

function isPlainStep(step: unknown): boolean {
  if (!isObject(step)) return false;
  const { name, topic, body, after } = step;
  return (
    Object.keys(step).length === (after === undefined ? 3 : 4) &&
    isStepName(name) &&
    isShortText(topic, TOPIC_NAME_BYTES_MAX) &&
    body instanceof JsonBytes &&
    (after === undefined || (isShortList(after) && after.every(isStepName)))
  );
}

const isShortList = (value: unknown): value is readonly unknown[] =>
  Array.isArray(value) && value.length <= LIST_LENGTH_MAX;

const isStepName = (value: unknown): boolean => isShortText(value, STEP_NAME_BYTES_MAX);
