// Accounts for every former rule, with either the log that catches it or the reason why no log can.
import { readFileSync } from 'node:fs';

export const CATCHING_LOGS: URL = new URL('catching-logs.json', import.meta.url);

/** Returns the title of a log that fails without each rule. `pnpm test:long former-rules --record` writes the list. */
export const readCatchingLogs = (): Record<string, string> =>
  JSON.parse(readFileSync(CATCHING_LOGS, 'utf8')) as Record<string, string>;

/** The rules that can be disabled without changing the outcome of a log. */
export const EXCEPTIONS: Readonly<Record<string, string>> = {
  // These checks only affect what the leader proposes, and a log already contains its commands.
  'freeCapacity: chargedCopies':
    'It changes only `advances`, a local field of the result that estimates how many `advance` commands must follow.',
  'deliversDuringReview: deliveryDuringKeyReview':
    'The check in `deliverableIn` already prevents these deliveries. This one only changes how soon the leader proposes an `advance` command.',
  'queueCancellation: flowTurns':
    'It only tells the leader to propose no receives for topics with steps until the cancellation has started.',

  // These checks do not change the replicated state.
  'emptyState: packedDedupIds':
    'It selects the layout of local rows. Packed dedup IDs behave like others, and a snapshot unpacks them.',
  'emptyState: pagedDedupIds':
    'It selects the layout of local rows. Paged dedup IDs behave like others, and a snapshot gives each one a row.',
  'noteCallingTopic: callingTopics':
    'It stores a field that no rule reads. Only the `stepsElsewhere` of a delivery depends on it.',
  'decodeMeta: version comparison':
    'Without it, an old store would have its format number, at most 4, as its version. All versions below 5 have the same rules.',

  // These checks are redundant with another.
  'OutputWriter.open: jobOutput':
    'It only saves a read. No job has an output without the feature, so the function returns `undefined` either way.',
  'recordOutcome: stepProtocol':
    'A step has no revision without the feature, so `DURABLE_ROW` drops the fields that this check would add.',
  'findStoredTopic: portableSteps':
    'It only saves a read. The function then calls `planHome`, which makes the same check and returns the same home.',

  // These checks apply only to backups that no release writes, because a backup with the feature is refused as too new.
  'JobRestorer.checker: skippedIds':
    'It refuses a backup that has used flow numbers but never stored a flow, which only skipping IDs can cause.',
  'JobRestorer.checker: heldTimers':
    'It refuses a backup in which a step has a deadline but no timer, which only a held timer can cause.',
  'JobRestorer.checker: durableSteps':
    'It refuses a backup in which a waiting message is not a flow step, which only a suspended job can cause.',
  'RecordRestorer.take: crashLimits':
    'It refuses a backup that counts the crashes of a message, which only a crash limit can cause.',
  'KeyRestorer.keyRate: freeResumes':
    'It refuses a backup in which a key at its rate limit is not blocked, which only a free resume can cause.',
  'RecordRestorer.#pausedOf: pausedRestores':
    'Without the feature, no command can ask for a paused restore, and no backup has a topic that a restore has paused.',
};
