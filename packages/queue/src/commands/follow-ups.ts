import {
  type Deduplicated,
  applyDuplicates,
  checkReplacements,
  deduplicate,
} from '../lifecycle/duplicates.ts';
import { addAllWithCopies, copyStepsOf, mayMatchPatterns, routesOf } from '../lifecycle/fan-out.ts';
import { inheritSchedule } from '../lifecycle/scheduled-jobs.ts';
import type { Sliced } from '../lifecycle/slices.ts';
import { COPIES_MAX } from '../limits.ts';
import type { IncomingMessage } from '../message/incoming-message.ts';
import { type FollowUpRefusal, type SettleRefused, heldByDeadLetter } from '../results/result.ts';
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

  /** Publishes all follow-ups of one ack, or returns why it published none. */
  *publish(
    source: Topic,
    sequence: number,
    followUps: readonly DecodedFollowUp[],
  ): Sliced<SettleRefused | undefined> {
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
    for (const [topic, messages] of byTopic) {
      const found = yield* deduplicate(state, topic, messages, {
        ack: { topic: source, sequence },
      });
      if (found.deadLetter !== undefined) return heldByDeadLetter(found.deadLetter);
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
    return undefined;
  }
}

const refusedWith = (code: FollowUpRefusal): SettleRefused => ({ ok: false, code });
