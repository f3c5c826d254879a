import { has } from '@rrmq/contract/features';
import type { Remove } from '../../src/commands/remove.ts';
import { RECEIVE_BYTES_MAX } from '../../src/limits.ts';
import { type QueueResult, refused } from '../../src/results/result.ts';
import { charge, deadLetter, discard, mustStop } from './budget.ts';
import { removeCompleted } from './completing.ts';
import { freeDedupId, freeIdOfDiscarded } from './freed-dedup-ids.ts';
import { type ModelMessage, isDead, originalOf } from './model-message.ts';
import { leaseOf, note, rememberSettlement } from './settling.ts';
import type { ReferenceState } from './state.ts';
import type { ReferenceTopic } from './topic.ts';

/** Removes or dead-letters the listed messages that are in the given state, as far as the budget allows. */
export function remove(model: ReferenceState, topic: ReferenceTopic, command: Remove): QueueResult {
  const { topicNumber, sequences, state, rejectedFor: reason } = command;
  if (topic.number !== topicNumber) return refused('unknown-topic');
  let [purged, bytes] = [0, 0];
  for (const sequence of sequences) {
    const found = state === 'completed' ? topic.findCompleted(sequence) : topic.find(sequence);
    if (has(model, 'chargedCopies') ? mustStop(model) : bytes >= RECEIVE_BYTES_MAX) break;
    if (found === undefined) continue;
    charge(model, topic, found);
    bytes += found.message.body.length;
    if ('completion' in found) removeCompleted(model, topic, found);
    else if (state !== 'all' && state !== found.status.state) continue;
    else if (reason === undefined) cancel(model, topic, found, command.freeDedupId);
    else if (isDead(found)) continue;
    else reject(model, topic, found, reason);
    if (command.freeDedupId) freeDedupId(model, originalOf(topic.number, found.message));
    purged += 1;
  }
  if (purged === 0 && command.mustExist) return refused('unknown-message');
  return { ok: true, kind: 'purged', topicNumber, purged, goesOn: false };
}

export function cancel(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  freesDedupId = true,
): void {
  if (leaseOf(state, held)) rememberSettlement(topic, held, 'cancelled');
  discard(state, topic, held, 'cancelled');
  if (freesDedupId) freeIdOfDiscarded(state, topic, held);
}

function reject(
  state: ReferenceState,
  topic: ReferenceTopic,
  held: ModelMessage,
  reason: string,
): void {
  if (leaseOf(state, held)) rememberSettlement(topic, held, 'cancelled');
  note(held, { at: state.at, kind: 'rejected', reason });
  deadLetter(state, topic, held, 'rejected');
}
