import type { Subscribe } from '@rrmq/queue/internal';

/** Two topics that use the features of cluster version 9. Each can be the dead-letter topic of the other. */
export const MOVE_TOPICS = ['payments', 'payments-failed'] as const;

export const isMoveTopic = (name: string): boolean =>
  name === DIVERSION.topic || MOVE_TOPICS.some((each) => each === name);

/** A subscription of a topic that never exists. It diverts the messages that have the typed attribute `n` and the field `pay.n`. */
export const DIVERSION = {
  kind: 'subscribe',
  topic: 'missing',
  source: MOVE_TOPICS[0],
  filter: [],
  whenFull: 'dead-letter',
  match: { attributes: { n: [{ numeric: ['>', 0] }] }, body: { 'pay.n': [{ exists: true }] } },
  deadLetterTo: MOVE_TOPICS[1],
  recordSource: true,
  keepIfMissing: true,
} as const satisfies Subscribe;
