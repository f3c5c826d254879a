import * as z from 'zod';
import { decimal } from '../schemas/fields.ts';
import { headers } from '../schemas/headers.ts';
import { PRODUCER_ID_LENGTH_MAX, PRODUCER_NUMBER_MAX } from '../schemas/limits.ts';

// The annotation lets the SDK's web build use the rest of this file without bundling Zod.
/**
 * Identifies a producer and numbers its publish requests, which makes the requests safe to retry. A producer numbers
 * its requests to each topic 1, 2, 3 and so on. The rules are:
 * - A request with the next number is applied.
 * - A request that repeats a number succeeds without effect (`RRMQ-Duplicate: true`).
 * - A request that skips a number fails with `producer-sequence-gap`. A new producer must start at 1.
 * - A rejected request does not use up its sequence number.
 * - A higher epoch restarts the sequence at 1, and lower epochs are then rejected with `producer-fenced`. This lets a
 *   producer abandon a request whose outcome is unknown.
 */
export const producerIdentitySchema = /* @__PURE__ */ (() =>
  z.object({
    /** Must be unique among all producers. It has 1 to `PRODUCER_ID_LENGTH_MAX` characters from `[A-Za-z0-9_.-]`. */
    producerId: z.string().regex(new RegExp(`^[A-Za-z0-9_.-]{1,${PRODUCER_ID_LENGTH_MAX}}$`)),
    epoch: z.number().int().min(0).max(PRODUCER_NUMBER_MAX),
    sequence: z.number().int().min(1).max(PRODUCER_NUMBER_MAX),
  }))();

type ProducerIdentity = z.infer<typeof producerIdentitySchema>;

/** The result of parsing a request's `Producer-*` headers. */
type ProducerHeaders =
  | { readonly kind: 'absent' }
  | { readonly kind: 'invalid'; readonly reason: string }
  | { readonly kind: 'present'; readonly producer: ProducerIdentity };

/** Request headers with lowercase names, as provided by `node:http`. */
type RequestHeaders = Readonly<Record<string, string | readonly string[] | undefined>>;

const names = /* @__PURE__ */ (() => ({
  producerId: headers.producerId.toLowerCase(),
  epoch: headers.producerEpoch.toLowerCase(),
  sequence: headers.producerSequence.toLowerCase(),
}))();

/** Parses the `Producer-*` headers of a publish request, which must have all three or none. */
export function parseProducerHeaders(request: RequestHeaders): ProducerHeaders {
  const producerId = request[names.producerId];
  const epoch = request[names.epoch];
  const sequence = request[names.sequence];
  if (producerId === undefined && epoch === undefined && sequence === undefined) {
    return { kind: 'absent' };
  }
  const parsed = producerIdentitySchema.safeParse({
    producerId,
    epoch: numberOf(epoch),
    sequence: numberOf(sequence),
  });
  if (parsed.success) return { kind: 'present', producer: parsed.data };
  const fields = parsed.error.issues.map((issue) => issue.path.join('.')).join(', ');
  return { kind: 'invalid', reason: `a Producer-* header is missing or invalid (${fields})` };
}

/** Returns the three `Producer-*` headers for `producer`. */
export function formatProducerHeaders(producer: ProducerIdentity): Record<string, string> {
  return {
    [headers.producerId]: producer.producerId,
    [headers.producerEpoch]: String(producer.epoch),
    [headers.producerSequence]: String(producer.sequence),
  };
}

const numberOf = (value: string | readonly string[] | undefined): number | undefined =>
  typeof value === 'string' ? decimal(value) : undefined;
