import * as z from 'zod';
import { fitsBytes } from '../schemas/fields.ts';
import { WORKER_BYTES_MAX } from '../schemas/limits.ts';

/** Decodes an `RRMQ-Worker` header. Returns `undefined` if the value is not a valid, percent-encoded name. */
export function decodeWorkerName(text: string): string | undefined {
  if (!/^[ -~]+$/.test(text)) return undefined;
  try {
    const name = decodeURIComponent(text);
    return fitsBytes(name, WORKER_BYTES_MAX) ? name : undefined;
  } catch {
    return undefined;
  }
}

export const workerHeaderSchema = z
  .string()
  .refine(
    (text) => decodeWorkerName(text) !== undefined,
    `must be 1 to ${WORKER_BYTES_MAX} bytes of percent-encoded UTF-8`,
  );
