import type { NewMessage } from '../message/message.ts';
import type { ClientToken, Subscription } from '../queue-view.ts';
import type { QueueResult } from '../results/result.ts';
import type { Schedule } from '../schedule.ts';
import type { ReferenceTopic } from './topic.ts';

/** All that the model knows. */
export interface ReferenceState {
  /** The log's time. */
  at: number;
  /** By how much it is ahead of the wall clocks. */
  aheadMs: number;
  /** Sum of all times without a leader. */
  gaps: number;
  topicsCreated: number;
  /** In creation order. */
  topics: ReferenceTopic[];
  /** The producer that published least recently comes first. */
  producers: KnownProducer[];
  readonly producersMax: number;
  /** The oldest request comes first. */
  requests: KnownRequest[];
  secret: Buffer | undefined;
  /** When things of deleted topics would have been due: an `advance` finds nothing to do for them then. */
  leftovers: Leftover[];
  /** In the order of their creation. */
  tokens: ClientToken[];
  /** The order of the last token; 0 when there is none. */
  lastOrder: number;
  tokensRequired: boolean;
  /** The oldest one comes first. */
  subscriptions: Subscription[];
  readonly schedules: Map<string, KnownSchedule>;
}

export interface KnownSchedule {
  schedule: Schedule;
  message: NewMessage;
}

export interface Leftover {
  readonly at: number;
  /** `at` is a time of the wall clocks. */
  readonly byClock: boolean;
}

export interface KnownProducer {
  readonly topicNumber: number;
  readonly id: string;
  readonly epoch: number;
  readonly sequence: number;
  /** The answers to the last steps; that to the step `sequence` comes last. */
  readonly answers: readonly Answer[];
}

export interface Answer {
  readonly firstSequence: number;
  readonly count: number;
}

/** What was applied under an idempotency key. */
interface KnownRequest {
  readonly key: string;
  readonly command: string;
  readonly result: QueueResult;
  readonly at: number;
}
