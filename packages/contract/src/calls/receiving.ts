import * as z from 'zod';
import { BYTES_CODING } from '../bytes-coding.ts';
import type { V1Endpoint } from '../endpoint.ts';
import { anyString, integer, object, strictObject, timeSchema, wholeNumber } from '../fields.ts';
import { MESSAGES_PER_CALL_MAX, RECEIVE_WAIT_MS_DEFAULT, RECEIVE_WAIT_MS_MAX } from '../limits.ts';
import { exampleMessage, messageFields } from './messages.ts';
import { leaseMsSchema, settleBodySchema, settledSchema } from './settling.ts';

/** `POST /v1/topics/{topic}/receive` */
export const receiveBodySchema = strictObject({
  max: [
    wholeNumber(1, MESSAGES_PER_CALL_MAX).exactOptional(),
    'At most so many messages; 1 unless it is given.',
  ],
  leaseMs: [
    leaseMsSchema,
    'How long nobody else gets them; unless it is given, as the topic says.',
  ],
  waitMs: [
    wholeNumber(0, RECEIVE_WAIT_MS_MAX).exactOptional(),
    `How long to wait for a first message, 0: not at all; ${RECEIVE_WAIT_MS_DEFAULT} unless it is given.`,
  ],
  settle: [
    settleBodySchema.exactOptional(),
    'Deliveries to settle before, whatever comes of the rest; it has the fields of the call Settle.',
  ],
});

export type ReceiveBody = z.infer<typeof receiveBodySchema>;

/** A message that is leased to whoever has the token. */
export const deliverySchema = object({
  ...messageFields,
  token: [anyString, 'Proves this delivery: whoever has it settles it.'],
  deliveries: [integer, 'How often it was delivered, from 1.'],
  failures: [integer, 'How often it has failed so far.'],
  leaseExpiresAt: [timeSchema, 'Settled later, the message may be with somebody else.'],
});

export type DeliveryBody = z.infer<typeof deliverySchema>;

const receivedFields = {
  settled: [settledSchema.shape.settled, 'What came of `settle`.'],
  maxFailures: [integer.exactOptional(), 'That of the topic, when messages are fetched ahead.'],
} as const;

/** What was settled, and what was leased: nothing when nothing came in time. */
export const receivedSchema = object({
  ...receivedFields,
  messages: [z.array(deliverySchema), 'None when none came in time.'],
});

export type ReceivedBody = z.infer<typeof receivedSchema>;

/**
 * Messages whose sequences follow each other, delivered for the first time and together, each with a JSON body and nothing
 * else of its own. `<token>.<place>` is the token of each, counted from 0.
 */
export const deliveryRunSchema = object({
  id: [anyString, 'Of the first message; those of the others count on from it.'],
  sequence: [integer, 'Likewise.'],
  priority: [integer, 'Of each of them.'],
  publishedAt: [timeSchema, 'Likewise.'],
  token: [anyString, 'That of each message is this one, a dot, and its place in `bodies`, from 0.'],
  leaseExpiresAt: [timeSchema, 'Settled later, a message may be with somebody else.'],
  bodies: [
    z.array(z.unknown()),
    'Messages that are delivered for the first time, and have nothing but a JSON body.',
  ],
});

export type DeliveryRun = z.infer<typeof deliveryRunSchema>;

/** The short form of `receivedSchema`, with runs of messages. */
export const receivedRunsSchema = object({
  ...receivedFields,
  messages: [
    z.array(z.union([deliveryRunSchema, deliverySchema])),
    'Runs, and messages that are in none.',
  ],
});

export type ReceivedRuns = z.infer<typeof receivedRunsSchema>;

export const receivingEndpoints = {
  receive: {
    method: 'POST',
    path: '/v1/topics/:topic/receive',
    summary: 'Settles deliveries, then leases messages; waits for a first one.',
    notes: `A message that you receive is leased to you: nobody else gets it until \`leaseExpiresAt\`. Ack it before, or it comes back and counts as failed. The call waits for a first message for \`waitMs\`, at most ${RECEIVE_WAIT_MS_MAX} ms, and answers as soon as there is one; an empty list says that none came. With an \`Idempotency-Key\` it does not wait, and answers in full.

To get contents that are bytes without base64, send \`Accept-Encoding: ${BYTES_CODING}\`: an answer with that \`Content-Encoding\` has the form that Publish describes. JSON of 4 KiB and more comes so, too.

With \`Prefer: return=minimal\` messages that follow each other come as a _run_, if they have nothing but a JSON body and were never delivered: \`{"id", "sequence", "priority", "publishedAt", "token", "leaseExpiresAt", "bodies"}\`, with \`id\` and \`sequence\` of the first message. The token of each is that of the run, a dot, and its place in \`bodies\` from 0: \`<token>.7\`. Where contents stand behind the JSON a run has \`bodyBytes\`, a list of their lengths, in place of \`bodies\`.`,
    access: 'receive',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'prefer', 'timeoutMs'],
    body: receiveBodySchema,
    minimalReply: receivedRunsSchema,
    replies: { 200: receivedSchema },
    errors: [
      'unknown-topic',
      'paused',
      'key-reused',
      'leadership-moved',
      'restoring',
      'not-committed-in-time',
    ],
    examples: [
      {
        body: { max: 2, waitMs: 5000 },
        answer: {
          settled: [],
          messages: [
            {
              ...exampleMessage,
              token: 'AAAAAAAAAAEAAAAAAAAAAQAAAAED7BbHdlcWDA',
              deliveries: 1,
              failures: 0,
              leaseExpiresAt: '2026-12-18T04:58:12.117Z',
              body: { item: 'tea', count: 2 },
            },
            {
              id: '1-2',
              sequence: 2,
              contentType: 'application/json',
              priority: 4,
              attributes: {},
              publishedAt: '2026-12-18T04:57:11.998Z',
              expiresAt: '2026-12-19T04:57:11.998Z',
              dedupId: 'order-1002',
              token: 'AAAAAAAAAAEAAAAAAAAAAgAAAAEpyYbPJkQQPg',
              deliveries: 1,
              failures: 0,
              leaseExpiresAt: '2026-12-18T04:58:12.117Z',
              body: { item: 'cups', count: 6 },
            },
          ],
        },
      },
    ],
  },
  streamMessages: {
    method: 'GET',
    path: '/v1/topics/:topic/stream',
    title: 'Receive as a stream',
    summary: 'Leases messages as they come, as long as enough of those before are settled.',
    notes:
      'Answers with events (`text/event-stream`) and does not end by itself: a `message` has what a message of Receive has. `credit` messages come before you must settle some, by the usual calls. The last event is an `end`, with the `code` of a refusal: connect again when it is `retryable`. To an `EventSource`, which sends `Accept: text/event-stream` and nothing else there, refusals that pass are such a last event, too: it comes back by itself.',
    access: 'receive',
    answeredBy: 'leader',
    parameters: ['credit', 'leaseMs', 'timeoutMs'],
    body: undefined,
    replies: { 200: 'events' },
    errors: [
      'unknown-topic',
      'nothing-settled',
      'leadership-moved',
      'overloaded',
      'not-committed-in-time',
    ],
  },
} as const satisfies Record<string, V1Endpoint>;
