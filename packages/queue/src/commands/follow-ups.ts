import {
  type Deduplicated,
  applyDuplicates,
  checkReplacements,
  deduplicate,
  listDeadDuplicates,
} from '../lifecycle/duplicates.ts';
import { addAllWithCopies, copyStepsOf, mayMatchPatterns, routesOf } from '../lifecycle/fan-out.ts';
import { inheritSchedule } from '../lifecycle/scheduled-jobs.ts';
import type { Sliced } from '../lifecycle/slices.ts';
import { COPIES_MAX } from '../limits.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import {
  type DeadDuplicate,
  type FollowUpRefusal,
  type SettleRefused,
  type Settled,
  heldByDeadLetter,
} from '../results/result.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { Topic } from '../state/topics/topic.ts';
import type { DecodedFollowUp } from './settlement.ts';

/** Publishes the follow-up messages of the acks in one command. */
export class FollowUps {
  readonly #state: QueueState;
  /** Number of fan-out copies that the command has made so far. */
  #copies = 0;

  constructor(state: QueueState) {
    this.#state = state;
  }

  /**
   * Publishes the follow-ups of one ack. Returns `undefined` if there is nothing to report. Otherwise, the outcome says
   * why none was published, or which duplicates of dead letters were skipped.
   */
  *publish(
    source: Topic,
    sequence: number,
    followUps: readonly DecodedFollowUp[],
    skipsDead = false,
  ): Sliced<Settled | undefined> {
    const state = this.#state;
    const inherit = inheritSchedule(state, source, sequence);
    const byTopic = new Map<Topic, IncomingMessage[]>();
    for (const { topic: name, message } of followUps) {
      const topic = state.topics.get(name);
      if (topic === undefined) return refusedWith('unknown-target');
      const messages = byTopic.get(topic) ?? [];
      byTopic.set(topic, messages);
      messages.push(inherit(message));
    }
    const { matchWork } = state.budget;
    const publishes: { readonly topic: Topic; readonly found: Deduplicated }[] = [];
    const skipped: DeadDuplicate[] = [];
    for (const [topic, messages] of byTopic) {
      const found = yield* deduplicate(state, topic, messages, {
        ack: { topic: source, sequence },
      });
      const dead = listDeadDuplicates(topic, found);
      if (dead[0] !== undefined) {
        if (!skipsDead) return heldByDeadLetter(dead[0].deadLetter);
        skipped.push(...withAckPositions(dead, followUps, topic));
      }
      const code = yield* checkReplacements(state, topic, found);
      if (code !== undefined) return refusedWith(code);
      publishes.push({ topic, found });
    }
    const allRoutes = publishes.flatMap(({ topic, found: { added } }) =>
      added.length === 0 || !mayMatchPatterns(state, matchWork)
        ? []
        : [routesOf(state, topic, added)],
    );
    const copies = allRoutes.reduce((sum, routes) => sum + copyStepsOf(routes), this.#copies);
    if (copies > COPIES_MAX || !mayMatchPatterns(state, matchWork))
      return refusedWith('too-many-copies');
    const refusal = yield* addAllWithCopies(state, allRoutes);
    if (refusal !== undefined) return refusedWith(refusal);
    this.#copies = copies;
    for (const { topic, found } of publishes) yield* applyDuplicates(state, topic, found);
    if (skipped.length === 0) return undefined;
    return {
      ok: true,
      already: false,
      skipped: skipped.toSorted((a, b) => a.position - b.position),
    };
  }
}

/** Converts positions among the follow-ups for one topic to positions among all follow-ups of the ack. */
function withAckPositions(
  duplicates: readonly DeadDuplicate[],
  followUps: readonly DecodedFollowUp[],
  { name }: Topic,
): DeadDuplicate[] {
  const positions = followUps.flatMap(({ topic }, position) => (topic === name ? [position] : []));
  return duplicates.map((each) => ({ ...each, position: positions[each.position] ?? 0 }));
}

const refusedWith = (code: FollowUpRefusal): SettleRefused => ({ ok: false, code });
