import type { Message, MessageState } from './message/message.ts';
import type { SchedulesView } from './schedule.ts';
import type { Subscriber } from './state/subscribers.ts';
import type { TopicSettings } from './state/topic-settings.ts';

/** Reads of a queue, as this node has applied it so far. */
export interface QueueView {
  /** The last entry of the log that was applied here: reads show its effect. */
  readonly appliedIndex: number;
  /** The time of the last entry applied, in ms since the Unix epoch. */
  readonly time: number;
  /** The log's time is ahead of the wall clocks by so much, in ms: all times of the log, told to people, are less that. */
  readonly aheadMs: number;
  /** The last entry applied by this process that may have set the log's time forward; 0: none. */
  readonly timeSetAt: number;
  readonly tokens: ClientTokensView;
  /** While a backup is restored: those that have come so far. */
  readonly schedules: SchedulesView;
  /** `PROTOCOL_OF_WORKFLOWS` once the log has had a command that needs it, so that all members must know it; 0 before. */
  readonly protocolUsed: number;
  /** `undefined` for an unknown topic. */
  subscriptions(topic: string): SubscriptionsView | undefined;
  /** All topics, in creation order. */
  topics(): string[];
  readonly topicCount: number;
  /** Topics with a higher number than this, in creation order; read them at once, before anything else is applied. */
  topicsAfter(number: number): Iterable<TopicView>;
  /**
   * Names of the topics that were created, changed or deleted since the last call, by number. `undefined`: that is not
   * known, so look at all. For one caller.
   */
  takeChangedTopics(): ReadonlyMap<number, string> | undefined;
  has(topic: string): boolean;
  /** Topics ever created: the next one has the number behind. */
  readonly topicsCreated: number;
  /** `undefined` for an unknown topic. */
  topic(topic: string): TopicView | undefined;
  /** `undefined` for an unknown topic. */
  stats(topic: string): TopicStats | undefined;
  /**
   * What goes on in a topic, as this node has seen it since its start. `now`: the log's time, in ms since the Unix
   * epoch. `undefined` for an unknown topic.
   */
  activity(topic: string, now: number): TopicActivity | undefined;
  /** What goes on in a topic step by step; `undefined` for an unknown topic. */
  ongoing(topic: string): OngoingView | undefined;
  /**
   * Messages that a receive could lease at once: 0 while receiving is paused, the topic is at a limit, or all that is ready
   * waits behind blocked keys; 0 for an unknown topic. Other numbers are estimates where a key may have several at once.
   */
  available(topic: string): number;
  /**
   * Whether a pop would find a message, or one that has expired and is to go: not while receiving is paused, nor when
   * all that is ready waits behind blocked keys. What is in flight does not matter. False for an unknown topic.
   */
  poppable(topic: string): boolean;
  /**
   * Whether a purge of what is ready goes on: what it discards must not be handed out any more, and may still be there.
   * False for an unknown topic.
   */
  isPurging(topic: string): boolean;
  /**
   * What the last purge of the topic has discarded so far; `undefined` when this node has not seen it begin since its
   * start, and for an unknown topic.
   */
  purged(topic: string): number | undefined;
  /** The sequence of the last message that was published; 0 for an unknown topic. */
  lastSequence(topic: string): number;
  /** Messages in a state, by ascending sequence; without effect on them. `undefined` for an unknown topic. */
  peek(topic: string, range: PeekRange): PeekPage | undefined;
  /** One message, in whatever state; `undefined` when the topic does not hold it. */
  message(topic: string, sequence: number): PeekedMessage | undefined;
  /**
   * Sets the watcher that is notified of a topic's leases from now on; `undefined` removes it. Does nothing for an unknown
   * topic.
   */
  watchLeases(topic: string, watcher: LeaseWatcher | undefined): void;
  /** When the lease of this delivery ends, by the log's time: in ms since the Unix epoch; `undefined`: it is over. */
  leaseEndsAt(topic: string, delivery: LeasedDelivery): number | undefined;
  /**
   * When an `advance` has something to do, by the log's time: in ms since the Unix epoch, perhaps in the past;
   * `undefined`: not before another command.
   */
  nextDue(): number | undefined;
  /** When messages that were prefetched may have to be released, likewise; see `unbegun`. */
  nextRelease(): number | undefined;
  /**
   * The messages of one topic that were prefetched and that nobody has begun to handle in time; `undefined` when there
   * are none.
   */
  unbegun(now: number): UnbegunMessages | undefined;
  /** Lease tokens can be signed; else the next receive should bring a secret. */
  readonly hasSecret: boolean;
  /** The restore of a backup in progress; `undefined` when there is none. */
  restoring(): RestoreStatus | undefined;
}

/** Identifies one delivery of a message, without the message's body. */
export interface LeasedDelivery {
  readonly message: Pick<Message, 'sequence'>;
  readonly deliveries: number;
}

/** The client tokens, which say who may call. */
export interface ClientTokensView {
  /** Every call needs a token. */
  readonly required: boolean;
  /** Another object after each change of the tokens, or of `required`. */
  readonly version: object;
  find(id: string): ClientToken | undefined;
  /** All tokens, also those that have expired, in the order of their creation. */
  list(): readonly ClientToken[];
}

/** What a client may do, and how it is known. Immutable. */
export interface ClientToken {
  readonly id: string;
  /** Rises from token to token, from 1: later ones have higher ones. */
  readonly order: number;
  readonly name: string;
  /** SHA-256 of the secret. */
  readonly digest: Buffer;
  readonly scopes: readonly string[];
  /** In ms since the Unix epoch, by the wall clocks. */
  readonly createdAt: number;
  /**
   * When the token expires, in ms since the Unix epoch, by the wall clocks: as soon as `QueueView.time`, less `aheadMs`,
   * has come so far. `undefined`: never.
   */
  readonly expiresAt: number | undefined;
}

/** What a topic is. */
export interface TopicView {
  readonly name: string;
  /** Counts the topics ever created, from 1. */
  readonly number: number;
  /** Counts the settings that the topic has had, from 1. */
  readonly version: number;
  readonly settings: TopicSettings;
  readonly paused: { readonly publishing: boolean; readonly receiving: boolean };
  /** In ms since the Unix epoch; 0 when it was created by a release that did not note it. */
  readonly createdAt: number;
}

/** `topic` gets copies of what is published to `source`. */
export interface Subscription extends Readonly<Subscriber> {
  readonly source: string;
}

export interface SubscriptionsView {
  /** Those by which the topic gets copies, in the order in which their sources were created. */
  readonly sources: readonly Subscription[];
  /** Those by which it gives copies, the oldest first. */
  readonly subscribers: readonly Subscription[];
}

/** What goes on in a topic, step by step. */
export interface OngoingView {
  readonly purge: { readonly state: MessageState | 'all' } | undefined;
  readonly redrive: RedriveView | undefined;
}

export interface RedriveView {
  /** The topic that gets the dead letters. */
  readonly to: string;
  /** How many it has moved, and how many it shall still move. */
  readonly moved: number;
  readonly remaining: number;
  readonly ratePerSecond: number | undefined;
  /** The target is paused, or has no room for the next one. */
  readonly waiting: boolean;
}

/** Counts of one topic. */
export interface TopicStats {
  /** Messages by state; those behind a blocked key are ready, too. */
  readonly ready: number;
  readonly leased: number;
  readonly delayed: number;
  readonly dead: number;
  /** Bytes of the bodies of what is ready, leased or delayed; of dead letters. */
  readonly bytes: number;
  readonly deadBytes: number;
  /** Since the topic was created: messages published (repetitions not counted), acked or popped, deliveries of messages. */
  readonly published: number;
  readonly acked: number;
  readonly delivered: number;
  /** Nacks and expired leases. */
  readonly failed: number;
  /** Messages that became dead letters; dead letters that were published again. */
  readonly deadLettered: number;
  readonly redriven: number;
  /** Messages that disappeared otherwise, by cause. */
  readonly discarded: {
    readonly expired: number;
    readonly overflow: number;
    readonly purged: number;
  };
}

/** The age of the oldest message of one topic, and what happened in it lately. */
export interface TopicActivity {
  /** When the oldest live message was published, in ms since the Unix epoch; `undefined` when there is none. */
  readonly oldestPublishedAt: number | undefined;
  readonly rates: TopicRates;
  /** Ready messages that a limit holds back: that of their key, or of the whole topic. */
  readonly heldBack: number;
}

/** What happened in the last minute, by 60: also when the node has not run for so long. */
export interface TopicRates {
  readonly publishedPerSecond: number;
  readonly deliveredPerSecond: number;
  readonly ackedPerSecond: number;
}

export interface PeekRange {
  readonly state: MessageState | 'all';
  /** Only sequences above this one; 0 for all. */
  readonly after: number;
  /** 1 … `MESSAGES_PER_COMMAND_MAX`. */
  readonly limit: number;
}

export interface PeekPage {
  readonly messages: readonly PeekedMessage[];
  /** Go on after this sequence; `undefined` at the end. A page may hold fewer messages than asked for, none even. */
  readonly next: number | undefined;
}

/** A message and what has become of it. */
export interface PeekedMessage {
  readonly message: Message;
  readonly state: MessageState;
  readonly deliveries: number;
  readonly failures: number;
  /** Its last failures, oldest first; at most `HISTORY_MAX`. */
  readonly history: readonly FailureEvent[];
  /** When the lease ends, or the delay, in ms since the Unix epoch; for leased and delayed messages. */
  readonly until: number | undefined;
  /** For dead letters. */
  readonly death: Death | undefined;
}

export interface FailureEvent {
  readonly at: number;
  readonly kind: 'nack' | 'lease-expired' | 'rejected';
  /** Given by the consumer; may be empty. */
  readonly reason: string;
}

export interface Death {
  readonly at: number;
  readonly reason: DeathReason;
}

export type DeathReason = 'failures' | 'rejected' | 'expired' | 'overflow';

export interface RestoreStatus {
  /** The backup's id and text, as they were given when the restore began. */
  readonly backupId: string;
  readonly text: string;
  /** Number of the chunk that is wanted next. */
  readonly nextChunk: number;
}

/** Messages of a topic that were prefetched, and that nobody has begun to handle in time. */
export interface UnbegunMessages {
  readonly topic: string;
  /** Lease tokens of the messages' deliveries; 1 … `MESSAGES_PER_COMMAND_MAX`. */
  readonly tokens: readonly Buffer[];
}

/** Hears of leases while commands are applied: it may take note, and nothing else. */
export interface LeaseWatcher {
  /** The message is not leased any more. `hasExpired`: its consumer did nothing in time. */
  over(sequence: number, hasExpired: boolean): void;
  /** The topic is deleted: no further calls follow. */
  gone(): void;
}
