import { type ErrorCode, errorCodes, headers, isErrorCode } from '@rrmq/contract';
import { formatErrorHeader } from '@rrmq/contract/internal';
import { toAscii } from './error-text.ts';
import { UNEXPECTED_RESULT, groupErrors } from './errors.ts';
import {
  CLOSE,
  type ErrorReply,
  type Head,
  RETRY_SOON,
  type Reply,
  jsonTextReply,
} from './reply.ts';

/** Builds an error response in the root API's format. `text` goes into the `RRMQ-Error` header. */
export function rootError(
  code: ErrorCode,
  text: string,
  extra: Head = [],
  status: number = errorCodes[code].status,
): Reply {
  const error = [headers.error, formatErrorHeader(code, toAscii(text))];
  const retry = status === 503 ? RETRY_SOON : [];
  return jsonTextReply(status, '{"success":false}', [...error, ...retry, ...extra]);
}

export function toRootError({ code, detail, extra, cause }: ErrorReply): Reply {
  if (code === 'transferring') return toRootError(groupErrors.unconfirmed);
  if (!isErrorCode(code)) return toRootError(UNEXPECTED_RESULT);
  // The root API reports the leader's URL but does not redirect the client, so drop the `Location` header.
  const head = code === 'not-leader' ? extra.slice(extra.indexOf(headers.leader)) : extra;
  return rootError(code, detail, cause === 'upload' ? CLOSE : head);
}
