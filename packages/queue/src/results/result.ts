import type { ByteSlice } from '../bytes/byte-writer.ts';
import type { Message } from '../message/message.ts';

/** What came of a command. Plain values; nobody changes them. */
export type QueueResult =
  | TopicCreated
  | TopicUpdated
  | TopicDeleted
  | TopicPaused
  | Published
  | Popped
  | Received
  | SettlementsDone
  | Redriven
  | Purged
  | Changed
  | Advanced
  | StatesCompared
  | AccessChanged
  | RestoreBegun
  | RestoreChunkTaken
  | Restored
  | Refused;

interface Done<Kind> {
  readonly ok: true;
  readonly kind: Kind;
}

interface DoneInTopic<Kind> extends Done<Kind> {
  /** Counts the topics ever created, from 1. */
  readonly topicNumber: number;
}

export type TopicCreated = DoneInTopic<'topic-created'>;

export interface TopicUpdated extends DoneInTopic<'topic-updated'> {
  /** Counts the settings that the topic has had, from 1. The same as before when these were in force already. */
  readonly version: number;
}

export interface TopicDeleted extends DoneInTopic<'topic-deleted'> {
  /** Messages that the topic held, dead letters included. */
  readonly messages: number;
}

export type TopicPaused = DoneInTopic<'topic-paused'>;

export interface Published extends DoneInTopic<'published'> {
  /**
   * The first of the messages that were added has this sequence, the others follow one by one. Ids by `messageId`. When
   * all are in `repeated`: the sequence that the next message of the topic gets.
   */
  readonly firstSequence: number;
  /** Messages that were added; those in `repeated` are not among them. */
  readonly count: number;
  /** This producer step was published before, under the sequences given; nothing was added now. */
  readonly duplicate: boolean;
  /** Messages whose `dedupId` is remembered, in ascending position. */
  readonly repeated: readonly Repeated[];
}

/** A message that was published before, under the sequence given. */
export interface Repeated {
  /** Position of the message in the command, from 0. */
  readonly position: number;
  readonly sequence: number;
}

export interface Popped extends DoneInTopic<'popped'> {
  readonly message: Message;
  /** Sequence and body size of the message, without its content. Only there when it was taken just now; not enumerable. */
  readonly head?: { readonly sequence: number; readonly bytes: number };
}

export interface Received extends DoneInTopic<'received'> {
  /** One for each delivery that the command settles, in its order. */
  readonly settled: readonly Settled[];
  readonly deliveries: readonly Delivery[];
  /**
   * The deliveries in short form. Only there when they were leased just now; not enumerable, so that a result that was kept
   * equals it.
   */
  readonly leased?: LeasedNow;
}

export interface LeasedNow {
  /** Number of messages. */
  readonly count: number;
  list(): readonly (Delivery | DeliveryRun)[];
  /** What it takes to settle each message. Reads no body: those may have left the log by the time of a late call. */
  handles(): readonly LeaseHandle[];
}

/** A delivery without its message. */
export interface LeaseHandle {
  readonly message: Pick<Message, 'sequence'>;
  readonly deliveries: number;
  readonly token: Buffer;
}

/**
 * Deliveries of a run: see `lease-token.ts`. Their messages have JSON bodies and nothing else of their own, and were
 * published at one time.
 */
export interface DeliveryRun {
  /** Sequence of the run's first message. */
  readonly sequence: number;
  readonly priority: number;
  readonly publishedAt: number;
  readonly bodies: readonly ByteSlice[];
  readonly token: Buffer;
  readonly leaseExpiresAt: number;
}

export interface SettlementsDone extends DoneInTopic<'settled'> {
  /** One for each delivery that the command settles, in its order. */
  readonly settled: readonly Settled[];
}

/** What came of the settlement of one delivery. */
export type Settled =
  | {
      readonly ok: true;
      /** This delivery was settled in the same way before; nothing was done now. */
      readonly already: boolean;
      /** For an extended lease: its new end, in ms since the Unix epoch. */
      readonly leaseExpiresAt?: number;
    }
  | { readonly ok: false; readonly code: SettleRefusal };

export type SettleRefusal =
  /** The token is none of this topic: forged, or of a topic that was deleted. */
  | 'invalid-token'
  /** The lease has expired, or was taken away by a purge, and the message may have been delivered again. */
  | 'lease-lost'
  /** The message was deleted or rejected by somebody else while this lease lasted. */
  | 'cancelled'
  /** The delivery was settled in another way before. */
  | 'settled-otherwise';

/** A message that is leased to whoever has the token. */
export interface Delivery {
  readonly message: Message;
  /** See `lease-token.ts`. */
  readonly token: Buffer;
  /** How often the message was delivered, from 1. */
  readonly deliveries: number;
  /** How often it failed so far. */
  readonly failures: number;
  /** In ms since the Unix epoch, by the log's time. */
  readonly leaseExpiresAt: number;
}

export interface Redriven extends DoneInTopic<'redriven'> {
  /** Dead letters that were published again by this command; by the redrive that it cancelled. */
  readonly moved: number;
  /** Dead letters that the redrive will still move, step by step; after a cancellation: those that it will not move. */
  readonly remaining: number;
}

export interface Purged extends DoneInTopic<'purged'> {
  /** Messages that were discarded by this command. */
  readonly purged: number;
  /** More messages may be discarded, step by step. */
  readonly goesOn: boolean;
}

/** A message, a subscription or a schedule was changed, made or removed. */
export interface Changed extends Done<'changed'> {
  /** It was not there before. */
  readonly created: boolean;
}

export interface Advanced extends Done<'advanced'> {
  /** Things done: messages that became ready, were discarded, …; ids forgotten. */
  readonly steps: number;
}

/** The node that answers so has the state that the command compares with, or has forgotten it. */
type StatesCompared = Done<'states-compared'>;

/** Tokens were created or deleted, or are required from now on, or are not. */
interface AccessChanged extends Done<'token-created' | 'token-deleted' | 'tokens-required'> {
  /** How many client tokens there are now. */
  readonly tokens: number;
}

export type RestoreBegun = Done<'restore-begun'>;

export interface RestoreChunkTaken extends Done<'restore-chunk-taken'> {
  /** Number of the chunk that is wanted next. */
  readonly next: number;
}

export interface Restored extends Done<'restored'> {
  /** What the queue holds now. */
  readonly topics: number;
  readonly messages: number;
}

export interface Refused {
  readonly ok: false;
  readonly code: QueueRefusal;
  /** The topic that has no room for its copies, when it is not the one that was published to. */
  readonly subscriber?: string;
}

/** Why a topic does not take new messages. */
export type RoomRefusal = Extract<QueueRefusal, 'paused' | 'topic-full' | 'message-too-large'>;

/** Why a command did not do what it says: see `docs/SEMANTICS.md`. `backup-rejected` ends the restore besides. */
export type QueueRefusal =
  | 'topic-exists'
  | 'unknown-topic'
  /** The topic has another version than the command asks for. */
  | 'version-mismatch'
  /** Publishing to the topic, or receiving from it, is paused. */
  | 'paused'
  /** The topic's limits leave no room for all messages of the command, though `overflow` may have removed older ones. */
  | 'topic-full'
  /** A body is larger than the topic's limit. */
  | 'message-too-large'
  /** The topic that a redrive goes to does not exist. */
  | 'unknown-target'
  /** Another redrive, or another purge, of the topic goes on. */
  | 'in-progress'
  /** No redrive of the topic goes on. */
  | 'no-redrive'
  /** The topic does not hold the message. */
  | 'unknown-message'
  /** The message is leased or dead, or its time to live is over. */
  | 'not-waiting'
  /** The topic to subscribe to does not exist. */
  | 'unknown-source'
  | 'unknown-subscription'
  /** Copies would come back to a topic that they came from. */
  | 'subscription-loop'
  /** A topic would give to, or get from, more than `SUBSCRIPTIONS_MAX` others. */
  | 'too-many-subscriptions'
  /** A publish would make more than `COPIES_MAX`. */
  | 'too-many-copies'
  | 'unknown-schedule'
  /** There are `SCHEDULES_MAX`. */
  | 'too-many-schedules'
  /** Another token has this id. */
  | 'token-exists'
  /** No token has this id. */
  | 'unknown-token'
  /** There are `CLIENT_TOKENS_MAX`, and none of them has expired. */
  | 'too-many-tokens'
  /** Another command was applied under this idempotency key. */
  | 'key-reused'
  /** The topic holds nothing that could be popped; or what came first had expired, as much as one pop may touch. */
  | 'no-message'
  /**
   * Steps between this one and the last one known are missing; for a producer that is not known, or a new epoch: the
   * step is not the first. Also seen by a producer that was forgotten. Not applied.
   */
  | 'producer-gap'
  /** The producer was seen with a higher epoch, or the step is so old that its answer is forgotten. */
  | 'stale-producer'
  /** The step was published before, with another number of messages: it is another publish. */
  | 'step-reused'
  /** The bytes are no command. */
  | 'malformed-command'
  /** A backup is being restored; until its end nothing else is done. */
  | 'restoring'
  /** A backup is restored only into a queue without topics and schedules. */
  | 'not-empty'
  /** No restore was begun, or it was thrown away, or it has ended. */
  | 'no-restore'
  /** The chunks before this one were not taken, or at the end: some are missing. The restore may go on. */
  | 'restore-incomplete'
  /** This is no chunk of a backup, or it does not fit to those before it. The restore was thrown away. */
  | 'backup-rejected';

/** `<topic number>-<sequence>`: unique for ever, also when a topic of the same name is created again. */
export function messageId(topicNumber: number, sequence: number): string {
  return `${topicNumber}-${sequence}`;
}

export const refused = (code: QueueRefusal): Refused => ({ ok: false, code });
