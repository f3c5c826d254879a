import type { PeekedBody } from '@rrmq/contract/internal';
import { bodyOf } from './message-codec.ts';
import { withRestoredResult } from './result-types.ts';

/** A message stored in a topic, with its current state and failure history. */
export interface StoredMessage<Body = unknown, Result = unknown> extends Omit<
  PeekedBody,
  'body' | 'bodyBase64' | 'result' | 'resultTypes'
> {
  /** The job's name, which is its attribute `name`. */
  readonly name?: string;
  /** The published body. Binary data is returned as a `Buffer`. */
  readonly body: Body;
  /** The result of a completed message, if it was acked with one. */
  readonly result?: Result;
}

export function storedMessage<Body, Result>(
  message: PeekedBody,
  api: { readonly isRawJson: boolean },
): StoredMessage<Body, Result> {
  const { bodyBase64: _, ...fields } = withRestoredResult(message, api);
  const { name } = message.attributes;
  // The body and the result are not checked against their types at runtime.
  return { ...fields, ...(name !== undefined && { name }), body: bodyOf(message) } as StoredMessage<
    Body,
    Result
  >;
}
