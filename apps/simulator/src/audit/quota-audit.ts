import type { Delivery, QueueResult } from '@rrmq/queue';
import {
  type DecodedPlainCommand,
  type DecodedSettlement,
  type TopicRate,
  tokenWords,
} from '@rrmq/queue/internal';
import type { Coverage } from '../coverage.ts';
import { QUOTA_OWNER, isQuotaTopic, parseEstimate } from '../quota-topics.ts';
import { InvariantViolated } from '../report.ts';
import type { Step } from './rules.ts';

interface Start {
  readonly at: number;
  /** The latest report, or else the estimate. Without either, the job has the default cost. */
  tokens: number | undefined;
}

const priceOf = ({ unit, defaultCost = 0 }: TopicRate, { tokens }: Start): number =>
  unit === 'calls' ? 1 : (tokens ?? defaultCost);

/**
 * Checks shared rates with an exact sliding window that has no slices, buckets or refunds. A job may start only if its
 * estimate fits beside what the jobs of the last period are known to cost, and only outside a pause.
 */
export class QuotaAudit {
  /** Every start in the sharing topics, by its decoded lease token. */
  readonly #starts = new Map<string, Start>();
  readonly #coverage: Coverage;
  #pausedUntil = 0;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(command: DecodedPlainCommand, result: QueueResult, now: Step): void {
    if (command.kind !== 'receive' && command.kind !== 'settle') return;
    if (!isQuotaTopic(command.topic) || !('settled' in result)) return;
    for (const [index, settlement] of command.settle.entries()) {
      const outcome = result.settled[index];
      if (outcome?.ok === true && !outcome.already) this.#settled(settlement, now);
    }
    for (const delivery of 'deliveries' in result ? result.deliveries : []) {
      const violation = this.#started(delivery, now);
      if (violation !== undefined)
        throw new InvariantViolated(`entry ${now.index}: ${command.topic}: ${violation}`);
    }
  }

  #settled({ token, cost, pausesTopic, delayMs = 0 }: DecodedSettlement, { at }: Step): void {
    if (pausesTopic) {
      this.#pausedUntil = Math.max(this.#pausedUntil, at + delayMs);
      this.#coverage.add('shared-rate-paused');
    }
    const start = this.#starts.get(token.join());
    if (start === undefined || cost === undefined) return;
    start.tokens = cost['tokens'];
    this.#coverage.add('cost-reported');
  }

  /** Records a start, and returns the rule that it breaks, if any. */
  #started({ token, message }: Delivery, { view, at }: Step): string | undefined {
    if (at < this.#pausedUntil)
      return `a job started ${this.#pausedUntil - at} ms before the end of a pause`;
    const start = { at, tokens: parseEstimate(message.body.toString()) };
    for (const rate of view.topic(QUOTA_OWNER)?.settings.rates ?? []) {
      const { limit, periodMs, unit } = rate;
      const recent = [...this.#starts.values()].filter((each) => at - each.at < periodMs);
      const used = recent.reduce((sum, each) => sum + priceOf(rate, each), 0);
      const price = priceOf(rate, start);
      if (used > 0 && used + price > limit)
        return `a job of ${price} ${unit} started after ${used} in ${periodMs} ms, but the limit is ${limit}`;
      if (used + price >= 0.9 * limit) this.#coverage.add('shared-rate-used-up');
      if (price > limit) this.#coverage.add('cost-above-limit-started');
    }
    this.#starts.set(tokenWords(token).join(), start);
    return undefined;
  }
}
