import * as z from 'zod';
import type { V1Endpoint } from '../http/endpoint.ts';
import {
  anyString,
  integer,
  object,
  partialObject,
  shortText,
  timeSchema,
  wholeNumber,
} from '../schemas/fields.ts';
import { TOPIC_NAME_BYTES_MAX } from '../schemas/limits.ts';

/** `POST /v1/topics/{topic}/moves` */
const startMoveBodySchema = partialObject({
  to: [
    shortText(TOPIC_NAME_BYTES_MAX),
    'Topic to move the messages to. Default: the `origin.topic` of each message.',
  ],
  ratePerSecond: [wholeNumber(1), 'Maximum number of messages to move per second.'],
});

export const moveSchema = object({
  number: [integer, "Position among the topic's move tasks, starting at 1."],
  state: [z.enum(['running', 'completed', 'cancelled', 'failed']), 'Current state of the task.'],
  to: [anyString.exactOptional(), 'Target topic. Omitted if messages return to their origin.'],
  ratePerSecond: [integer.exactOptional(), 'Rate limit given in the request.'],
  startedAt: [timeSchema, 'Time the task started.'],
  total: [integer, 'Number of ready messages when the task started.'],
  moved: [integer, 'Number of messages moved so far.'],
  failure: [
    anyString.exactOptional(),
    'Why a failed task could not move its next message: `no-origin`, `unknown-target`, `paused`, `topic-full` or `message-too-large`.',
  ],
});

const params = { topic: 'failed-mails' };

const example = {
  number: 1,
  state: 'running',
  to: 'mails',
  ratePerSecond: 1,
  startedAt: '2026-12-18T04:57:12.604Z',
  total: 100,
  moved: 0,
};

export const moveEndpoints = {
  startMove: {
    method: 'POST',
    path: '/v1/topics/:topic/moves',
    title: 'Start a move task',
    summary:
      'Moves the ready messages of a topic in the background, usually out of a dead-letter topic.',
    notes:
      'The messages keep their IDs, and have no `origin`. The task moves at most `total` messages, and fails at the first message that its target cannot accept. That message stays in this topic. A topic runs one task at a time.\n\nA client token also needs the `receive` scope on this topic and the `publish` scope on the target. Without `to`, it needs `publish:*`, because a message can return to any topic.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: startMoveBodySchema,
    replies: { 201: moveSchema },
    errors: ['unknown-topic', 'unknown-target', 'in-progress', 'member-outdated', 'disk-full'],
    examples: [{ params, body: { to: 'mails', ratePerSecond: 1 }, status: 201, answer: example }],
  },
  listMoves: {
    method: 'GET',
    path: '/v1/topics/:topic/moves',
    title: 'List move tasks',
    summary: 'Lists the last ten move tasks of a topic.',
    access: 'any-token',
    answeredBy: 'any-node',
    parameters: ['consistency', 'minIndex', 'timeoutMs'],
    body: undefined,
    replies: { 200: object({ moves: [z.array(moveSchema), 'Move tasks, newest first.'] }) },
    errors: ['unknown-topic', 'overloaded', 'not-committed-in-time'],
    examples: [{ params, answer: { moves: [{ ...example, state: 'cancelled', moved: 1 }] } }],
  },
  cancelMove: {
    method: 'DELETE',
    path: '/v1/topics/:topic/moves',
    title: 'Cancel a move task',
    summary: 'Stops the running move task. Messages that were already moved are not moved back.',
    access: 'manage',
    answeredBy: 'leader',
    parameters: ['idempotencyKey', 'timeoutMs'],
    body: undefined,
    replies: { 200: moveSchema },
    errors: ['unknown-topic', 'no-move'],
    examples: [{ params, like: 'startMove' }],
  },
} as const satisfies Record<string, V1Endpoint>;
