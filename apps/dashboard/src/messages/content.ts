// The body of a message as JSON, text or bytes.
import type { PeekedBody } from '@rrmq/contract';
import { call, freshnessOf, messagePath } from '../api.ts';

/** What a message, or that of a schedule, carries. */
export interface Content extends Pick<PeekedBody, 'body' | 'bodyBase64' | 'contentType'> {
  /** `body` to the byte, where that is known. */
  readonly bodyText?: string | undefined;
}

/** Newer than TypeScript's types, and than some browsers. */
const exactJson = JSON as {
  rawJSON?: (text: string) => object;
  isRawJSON?: (value: unknown) => boolean;
};

/** A number that a double would change, such as an id of 64 bits, stays as it was written. */
export const isExactNumber = (value: unknown): boolean => exactJson.isRawJSON?.(value) === true;

function keepNumber(_: string, value: unknown, context?: { source?: string }): unknown {
  const source = typeof value === 'number' ? context?.source : undefined;
  return source === undefined || source === String(value)
    ? value
    : (exactJson.rawJSON?.(source) ?? value);
}

export const parseExactly = (text: string): unknown => JSON.parse(text, keepNumber);

export const fetchMessage = (
  topic: string,
  id: string,
  signal: AbortSignal,
  isStale = false,
): Promise<PeekedBody> =>
  call<'getMessage'>(messagePath(topic, id), {
    query: freshnessOf({ isStale }),
    signal,
    parse: parseExactly,
  });

export function bytesOf({ body, bodyText, bodyBase64 }: Content): Uint8Array<ArrayBuffer> {
  if (bodyBase64 === undefined) return new TextEncoder().encode(bodyText ?? JSON.stringify(body));
  const binary = atob(bodyBase64);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

export function base64Of(bytes: Uint8Array): string {
  const PIECE = 0x8000; // few enough arguments for any engine
  let binary = '';
  for (let at = 0; at < bytes.length; at += PIECE)
    binary += String.fromCharCode(...bytes.subarray(at, at + PIECE));
  return btoa(binary);
}

/** `undefined` unless the bytes are UTF-8 without control characters. */
export function textIn(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}
