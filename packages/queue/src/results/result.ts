import type { ByteSlice } from '../bytes/byte-writer.ts';
import type { JobId } from '../message/job-fields.ts';
import type { Message } from '../message/message.ts';

/**
 * The outcome of a command. Results are plain, immutable values. A *local* field only helps the node that applied the
 * command to respond, so it is absent from a result that was stored under an idempotency key.
 */
export type QueueResult =
  | TopicCreated
  | TopicUpdated
  | TopicDeleted
  | TopicPaused
  | Published
  | FlowPublished
  | FlowRepeated
  | FlowBatchPublished
  | FlowCancelled
  | StepsRecorded
  | ChildrenAdded
  | JobResumed
  | OutputAppended
  | Popped
  | Received
  | SettlementsDone
  | Redriven
  | Purged
  | Changed
  | Advanced
  | ResponseStored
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
  /** Unique topic number, assigned in creation order starting at 1. */
  readonly topicNumber: number;
}

type TopicCreated = DoneInTopic<'topic-created'>;

interface TopicUpdated extends DoneInTopic<'topic-updated'> {
  /** Version of the settings, starting at 1. The version does not increase if the update changed nothing. */
  readonly version: number;
}

interface TopicDeleted extends DoneInTopic<'topic-deleted'> {
  /** Number of messages that the topic contained, including dead letters. */
  readonly messages: number;
}

type TopicPaused = DoneInTopic<'topic-paused'>;

export interface Published extends DoneInTopic<'published'> {
  /**
   * Sequence of the first added message. The other messages have consecutive sequences, and `messageId` turns a
   * sequence into an ID. If every message was a duplicate, this is the sequence that the topic will assign next.
   */
  readonly firstSequence: number;
  /** Number of messages added, excluding those in `repeated`. */
  readonly count: number;
  /**
   * Whether the producer was retrying an earlier publish. If so, nothing was added, and the result contains the
   * original sequences.
   */
  readonly duplicate: boolean;
  /** The messages that were skipped because of their `dedupId`, in command order. */
  readonly repeated: readonly Repeated[];
  /** If the publish deferred evictions, the estimated number of `advance` commands that they need. This field is local. */
  readonly advances?: number;
}

interface FlowPublished extends Done<'flow-published'> {
  /** Unique flow number, assigned in publish order starting at 1. */
  readonly flow: number;
  /** The message of each step, in command order. */
  readonly messages: readonly { readonly topicNumber: number; readonly sequence: number }[];
}

/** The result of publishing a flow whose dedup ID belongs to an earlier flow. */
interface FlowRepeated extends Done<'flow-repeated'> {
  readonly flow: number;
}

/** The outcome of publishing one flow. */
export type FlowResult = FlowPublished | FlowRepeated | Refused;

interface FlowBatchPublished extends Done<'flow-batch-published'> {
  /** The outcome for each flow, in command order. It is `undefined` where the command has no flow. */
  readonly flows: readonly (FlowResult | undefined)[];
}

interface StepsRecorded extends Done<'steps-recorded'> {
  /** The flow with the job's durable steps. */
  readonly flow: number;
  /** The position of each step in that flow, in command order. */
  readonly positions: readonly number[];
  readonly suspended: boolean;
}

interface ChildrenAdded extends Done<'children-added'> {
  /** Number of the step's children that are published, including earlier ones. */
  readonly published: number;
}

interface JobResumed extends Done<'job-resumed'> {
  /** The new lease, or `undefined` if the job was not resumed. */
  readonly lease: Pick<Delivery, 'token' | 'deliveries' | 'leaseExpiresAt'> | undefined;
}

/** The index of each status is stored and hashed. */
export const OUTPUT_STATUSES = ['stored', 'full', 'lease-lost', 'cancelled', 'offset-gap'] as const;
export type OutputStatus = (typeof OUTPUT_STATUSES)[number];

interface OutputAppended extends Done<'output-appended'> {
  /** The status of each job that the entry has finished, in command order. */
  readonly statuses: readonly OutputStatus[];
}

interface FlowCancelled extends Done<'flow-cancelled'> {
  /** Number of messages that the command discarded. */
  readonly cancelled: number;
}

/** A duplicate message and the sequence of its original. */
export interface Repeated {
  /** Zero-based position of the message in the command. */
  readonly position: number;
  readonly sequence: number;
  /** Set if the message replaced the content of its original. */
  readonly replaced?: true;
  /** Set if the original is a dead letter, so that neither job will run. */
  readonly isDead?: true;
}

/** A message whose dedup ID belongs to a dead letter. */
export interface DeadDuplicate {
  /** Zero-based position of the message in its publish or ack. */
  readonly position: number;
  readonly deadLetter: JobId;
}

export interface Popped extends DoneInTopic<'popped'> {
  readonly message: Message;
  /** The message's sequence and body size, which are available without reading the message. This field is local. */
  readonly head?: {
    readonly sequence: number;
    readonly bytes: number;
    /** For a first delivery, how long the message was ready. This value is for metrics, and can differ between nodes. */
    readonly waitedMs?: number | undefined;
  };
}

export interface Received extends DoneInTopic<'received'> {
  /** The outcome for each delivery that the entry settled, in command order. See `proposeWhole` for the others. */
  readonly settled: readonly Settled[];
  readonly deliveries: readonly Delivery[];
  /** With `repeatedResponses`, this is set if the topic retains completed messages. */
  readonly retains?: true;
  /** A compact form of `deliveries`. This field is local. */
  readonly leased?: LeasedNow;
}

export interface LeasedNow {
  /** Number of messages. */
  readonly count: number;
  /** Returns the deliveries. Messages whose bodies are not JSON are grouped into batches only if `batchesAnyType` is set. */
  list(batchesAnyType?: boolean): readonly (Delivery | DeliveryRun)[];
  /** Returns the data needed to settle each message. Does not read the bodies, whose log entries may have been compacted. */
  handles(): readonly LeaseHandle[];
}

/** A delivery without the content of its message. */
export interface LeaseHandle {
  readonly message: Pick<Message, 'sequence'>;
  readonly deliveries: number;
  readonly token: Buffer;
}

/**
 * A batch of deliveries that share one token (see `lease-token.ts`). The messages were published at the same time, have
 * the same content type, and have no key, dedup ID, time to live or attributes.
 */
export interface DeliveryRun {
  /** Sequence of the first message in the batch. */
  readonly sequence: number;
  readonly contentType: string;
  readonly priority: number;
  readonly publishedAt: number;
  readonly bodies: readonly ByteSlice[];
  readonly token: Buffer;
  readonly leaseExpiresAt: number;
}

export interface SettlementsDone extends DoneInTopic<'settled'> {
  /** The outcome for each delivery that the entry settled, in command order. See `proposeWhole` for the others. */
  readonly settled: readonly Settled[];
}

/** The outcome of settling one delivery. */
export type Settled =
  | {
      readonly ok: true;
      /** Whether the delivery had already been settled in the same way, so that nothing changed. */
      readonly already: boolean;
      /** For an extended lease, the new expiry time in ms since the Unix epoch. */
      readonly leaseExpiresAt?: number;
      /** For an ack with `skipsDead`, the follow-ups that it has left out, in order. It is never empty. */
      readonly skipped?: readonly DeadDuplicate[];
    }
  | SettleRefused;

export interface SettleRefused {
  readonly ok: false;
  readonly code: SettleRefusal;
  /** For `duplicate-of-dead-letter`, the job that has the dedup ID. */
  readonly deadLetter?: JobId;
}

export type SettleRefusal =
  /** The token does not belong to this topic. The token is forged or was issued for a deleted topic. */
  | 'invalid-token'
  /** The lease has ended. For an ack, the message has also been delivered again, changed or removed, or is dead. */
  | 'lease-lost'
  /** Another client deleted or rejected the message while it was leased. */
  | 'cancelled'
  /** The delivery was already settled with a different action. */
  | 'settled-otherwise'
  | FollowUpRefusal;

/** Why the follow-up messages of an ack could not be published. The ack then has no effect, and does not end the lease. */
export type FollowUpRefusal =
  | CapacityRefusal
  | 'unknown-target'
  | 'too-many-copies'
  | 'duplicate-of-dead-letter';

/** A message that is leased to the holder of `token`. */
export interface Delivery {
  readonly message: Message;
  /** See `lease-token.ts`. */
  readonly token: Buffer;
  /** Number of times the message has been delivered, including this delivery. */
  readonly deliveries: number;
  /** Number of failed deliveries so far. */
  readonly failures: number;
  /** Number of crashes that `maxCrashes` has counted so far. It is absent while it is 0. */
  readonly crashes?: number;
  /** Log time at which the lease expires, in ms since the Unix epoch. */
  readonly leaseExpiresAt: number;
  /** Log time at which the message became ready, if later than its publish. This field is local. */
  readonly readyAt?: number;
}

interface Redriven extends DoneInTopic<'redriven'> {
  /**
   * Number of dead letters that this command republished. For `cancel-redrive`, the total that the redrive had moved.
   * For `accept-changes`, the number of jobs that it changed.
   */
  readonly moved: number;
  /** Number of dead letters that the redrive will move in the background. For `cancel-redrive`, the number left unmoved. */
  readonly remaining: number;
}

interface Purged extends DoneInTopic<'purged'> {
  /** Number of messages that this command discarded. */
  readonly purged: number;
  /** Whether the purge continues in the background. */
  readonly goesOn: boolean;
}

/** The result of creating, changing or removing a message, subscription or schedule. */
interface Changed extends Done<'changed'> {
  /** Whether the command created a new subscription or schedule. */
  readonly created: boolean;
}

interface Advanced extends Done<'advanced'> {
  /** Number of work items completed. Examples are ending a delay, discarding a message and expiring a dedup ID. */
  readonly steps: number;
}

interface ResponseStored extends Done<'response-stored'> {
  readonly response: Buffer;
}

/** The result of `compare-states` if this node's hash matches, or if this node has no hash for the compared entry. */
type StatesCompared = Done<'states-compared'>;

/** The result of creating or deleting a client token, or of changing whether tokens are required. */
interface AccessChanged extends Done<'token-created' | 'token-deleted' | 'tokens-required'> {
  /** Number of client tokens after the command. */
  readonly tokens: number;
}

type RestoreBegun = Done<'restore-begun'>;

interface RestoreChunkTaken extends Done<'restore-chunk-taken'> {
  /** Number of the next expected chunk. */
  readonly next: number;
}

interface Restored extends Done<'restored'> {
  /** Number of topics after the restore. */
  readonly topics: number;
  readonly messages: number;
}

export interface Refused {
  readonly ok: false;
  readonly code: QueueRefusal;
  /** If the publish failed because a subscriber could not accept copies of the messages, the name of that subscriber. */
  readonly subscriber?: string;
  /** The topic that caused the refusal: a topic of a flow, the topic in `rateFrom`, or one that shares the rates. */
  readonly topic?: string;
  /** For `step-conflict` and `unknown-step`, the name of the step. */
  readonly step?: string;
  /** For `unknown-step`, the sequence of the job that lacks the step. */
  readonly sequence?: number;
  /** For `duplicate-of-dead-letter`, the job that has the dedup ID. */
  readonly deadLetter?: JobId;
}

/** The reasons why a topic can reject new messages. */
export type CapacityRefusal = Extract<QueueRefusal, 'paused' | 'topic-full' | 'message-too-large'>;

/** The reasons why a command can be rejected. See `docs/reference/semantics.md`. */
export type QueueRefusal =
  | 'topic-exists'
  | 'unknown-topic'
  /** The version of the topic or schedule differs from the version that the command expects. */
  | 'version-mismatch'
  /** `keys.byPriority` cannot change while the topic has ready messages with a key. */
  | 'keyed-backlog'
  /** The topic already has `PAUSED_KEYS_MAX` keys that are paused without an end. */
  | 'too-many-paused-keys'
  /** The topic is paused for publishing or for receiving. */
  | 'paused'
  /** The messages would exceed the topic's capacity. Without `deferredEviction`, older messages may have been evicted nonetheless. */
  | 'topic-full'
  /** A message body exceeds the topic's size limit. */
  | 'message-too-large'
  /** The target topic of a redrive, or the topic in `rateFrom`, does not exist. */
  | 'unknown-target'
  /** The topic in `rateFrom` has no rate of its own, or is the topic itself. */
  | 'invalid-rate-owner'
  /** A topic whose rates are shared cannot be deleted or give up its rates. */
  | 'rate-in-use'
  /** Another redrive or purge is already running in the topic. */
  | 'in-progress'
  /** The entry only updated the dependents that earlier entries left over. Propose the command again. */
  | 'dependents-pending'
  /** No redrive is running in the topic. */
  | 'no-redrive'
  /** The topic has no running move task, or that task has another number. */
  | 'no-move'
  /** The message is not in the topic. */
  | 'unknown-message'
  /** The message is leased, dead-lettered or expired. */
  | 'not-waiting'
  /** The source topic of a subscription does not exist. */
  | 'unknown-source'
  | 'unknown-subscription'
  /** The subscription would create a cycle. */
  | 'subscription-loop'
  /** A topic would fan out to, or receive copies from, more than `SUBSCRIPTIONS_MAX` topics. */
  | 'too-many-subscriptions'
  /** The publish would create more than `COPIES_MAX` copies. */
  | 'too-many-copies'
  /** A dead letter has the dedup ID of a message or a flow. */
  | 'duplicate-of-dead-letter'
  | 'unknown-flow'
  /** The lease that is needed to record steps has ended, or its message was cancelled. */
  | 'lease-lost'
  | 'cancelled'
  /** The job has a step of another kind with this name, or a new call has no message. */
  | 'step-conflict'
  /** The job would have more than `JOB_STEPS_MAX` steps. */
  | 'too-many-steps'
  /** The large results of the job would exceed `JOB_RESULTS_BYTES_MAX`. */
  | 'results-too-large'
  /** A job has no step with the name that a redrive should start from. */
  | 'unknown-step'
  /** The wait for the signal has timed out, or the job has completed. */
  | 'signal-too-late'
  | 'unknown-schedule'
  /** The queue already has `SCHEDULES_MAX` schedules. */
  | 'too-many-schedules'
  /** A client token with this ID already exists. */
  | 'token-exists'
  /** No client token has this ID. */
  | 'unknown-token'
  /** The queue already has `CLIENT_TOKENS_MAX` client tokens, and none of them has expired. */
  | 'too-many-tokens'
  /** The idempotency key was already used for a different command. */
  | 'key-reused'
  /** The topic has no message to pop, or the command reached its work limit while removing expired messages. */
  | 'no-message'
  /**
   * The producer skipped a sequence number, or did not start a new epoch at sequence 1. A producer that was evicted
   * also gets this error. The publish was not applied.
   */
  | 'producer-gap'
  /** The producer has moved on to a higher epoch, or it retried a publish whose result is too old to still be stored. */
  | 'stale-producer'
  /** The producer already used this sequence number for a publish with a different number of messages. */
  | 'step-reused'
  /** The bytes are not a valid command. */
  | 'malformed-command'
  /** A backup is being restored. Other commands are rejected until the restore finishes. */
  | 'restoring'
  /** A backup can only be restored into a queue that has no topics or schedules. */
  | 'not-empty'
  /** No restore is running. */
  | 'no-restore'
  /** Earlier chunks of the backup are missing. The restore can continue. */
  | 'restore-incomplete'
  /** The chunk is invalid or contradicts earlier chunks. The restore has been discarded. */
  | 'backup-rejected';

/** Returns the ID `<topic number>-<sequence>`, which stays unique even if the topic is deleted and created again. */
export function messageId(topicNumber: number, sequence: number): string {
  return `${topicNumber}-${sequence}`;
}

/** Refuses a message or a flow whose dedup ID belongs to a dead letter. */
export const heldByDeadLetter = ({ topicNumber, sequence }: JobId): Refused & SettleRefused => ({
  ok: false,
  code: 'duplicate-of-dead-letter',
  deadLetter: { topicNumber, sequence },
});

export const refused = (code: QueueRefusal): Refused => ({ ok: false, code });
