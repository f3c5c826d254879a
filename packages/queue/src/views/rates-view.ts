import type { Cost } from '../message/cost.ts';
import type { Refused } from '../results/result.ts';
import type { TopicRate } from '../settings/limit-settings.ts';
import type { TopicSettings } from '../settings/topic-settings.ts';
import type { BatchChoice } from './queue-view.ts';

/** Describes the rates of topics in all their forms. All times are log times, and `now` is the current one. */
export interface RatesView {
  /** Returns the rates that limit a topic, or `undefined` if it has none and no consumer has paused it. */
  usage(topic: string, now: number): RateUsage | undefined;
  /**
   * Returns what keeps a job from starting now, or `undefined` if the rates allow it. The job is the ready message with
   * `sequence`, or else the one that the topic delivers next. The result ignores the jobs ahead of it and other topics.
   */
  findHold(topic: string, now: number, sequence?: number): RateHold | undefined;
  /** Works like `findHold` for a job with the given cost. */
  findHoldOfCost(topic: string, now: number, cost: Cost | undefined): RateHold | undefined;
  /** Returns the sorted names of the topics whose `rateFrom` is this topic. */
  sharers(topic: string): string[];
  /** Returns the refusal that these settings would get, or that the deletion of the topic would get without `settings`. */
  findRefusal(topic: string, settings: TopicSettings | undefined): Refused | undefined;
}

export interface RateUsage {
  /** The topic that holds the rates and the pause. It is the topic itself unless that has a `rateFrom`. */
  readonly owner: string;
  /** When the pause that a consumer has asked for ends, if there is one now. */
  readonly pausedUntil: number | undefined;
  /**
   * Each rate with the amount that the last period has used. For a single `rate`, that amount can be too low during the
   * first period after this node has started or received a snapshot.
   */
  readonly rates: readonly (TopicRate & { readonly used: number })[];
}

/** The pause or the rate that holds a job longest. */
export interface RateHold {
  readonly owner: string;
  /** The earliest time at which the job can start. It is later than `now`. */
  readonly startsAt: number;
  readonly pausedUntil: number | undefined;
  /** It is `undefined` if the pause holds the job longest. */
  readonly rate: HoldingRate | undefined;
}

export interface HoldingRate extends TopicRate {
  readonly used: number;
  /** What the job pays to this rate. */
  readonly cost: number;
  /** `limit` means that the job does not fit the last period's usage. `pacing` means that starts are spread evenly. */
  readonly by: 'limit' | 'pacing';
}

/** What the leader needs to let the topics of one owner take turns. */
export interface RateTurnsView {
  /** Returns the owner of a topic that takes turns. A topic with a single `rate` of its own does so only if it is shared. */
  findTurnOwner(topic: string): string | undefined;
  /** Returns when the rates let a topic start a batch or its next job, or `undefined` if it has none to deliver. */
  findNextStart(topic: string, choice: BatchChoice, now: number): NextStart | undefined;
}

export interface NextStart {
  readonly at: number;
  /** If `at` has come, an estimate of how many jobs the topic can start, which is at least 1. */
  readonly count: number;
  /** An estimate of how many such jobs the rates allow in all topics together. */
  readonly allowed: number;
}
