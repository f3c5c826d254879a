import { isDeepStrictEqual } from 'node:util';
import type { QueueResult } from '@rrmq/queue';
import type { DecodedPlainCommand, KeySettings } from '@rrmq/queue/internal';
import { InvariantViolated } from '../report.ts';
import type { Step } from './rules.ts';
import type { Shared } from './topic-audit.ts';

type Limits = Extract<DecodedPlainCommand, { kind: 'set-budget' }>['limits'];

/** Checks that entries stay within a budget that a client has set, and tracks changes of the secret for lease tokens. */
export class BudgetAudit {
  readonly #shared: Shared;
  #limits: Limits | undefined;
  /** The number of messages that each topic has discarded on overflow, by topic number. */
  readonly #evicted = new Map<number, number>();
  /** The per-key limits of each topic after its last update, by topic number. */
  readonly #keyLimits = new Map<number, KeySettings | undefined>();
  /** The numbers of the topics whose keys are certain to be in a recheck. */
  readonly #rechecking = new Set<number>();

  constructor(shared: Shared) {
    this.#shared = shared;
  }

  /** Whether the budget is small enough that evictions may be deferred and stored results may be dropped. */
  get isSmall(): boolean {
    return this.#limits !== undefined;
  }

  applied(command: DecodedPlainCommand, result: QueueResult, now: Step): void {
    this.#checkEvictions(now);
    if (!result.ok) return;
    if (command.kind === 'set-budget') this.#limits = command.limits;
    if (command.kind === 'renew-secret') this.#revokeTokens();
    if (result.kind === 'published' && result.advances !== undefined) {
      this.#shared.coverage.add('evictions-deferred');
    }
    if ('settle' in command && 'settled' in result)
      this.#checkStop(command.settle.length, result.settled.length, now);
    if (result.kind === 'received') this.#checkReceive(result, now);
    this.#trackRechecks(command, result, now);
  }

  /** Counts deliveries during a recheck. A recheck outlasts its first step if the topic has a lease for every step. */
  #trackRechecks(
    command: DecodedPlainCommand,
    result: QueueResult & { ok: true },
    { view }: Step,
  ): void {
    if (result.kind === 'advanced') this.#rechecking.clear();
    if (command.kind === 'update-topic' && result.kind === 'topic-updated') {
      const { topicNumber } = result;
      const [before, { keys }] = [this.#keyLimits.get(topicNumber), command.settings];
      const isChanged =
        before !== undefined && keys !== undefined && !isDeepStrictEqual(before, keys);
      const isLong = (view.stats(command.topic)?.leased ?? 0) >= (this.#limits?.steps ?? Infinity);
      this.#keyLimits.set(topicNumber, keys);
      if (isChanged && isLong) this.#rechecking.add(topicNumber);
      else this.#rechecking.delete(topicNumber);
    }
    if (result.kind === 'popped') this.#rechecking.delete(result.topicNumber);
    if (result.kind !== 'received' || !this.#rechecking.delete(result.topicNumber)) return;
    if (result.deliveries.some(({ message }) => message.key !== undefined))
      this.#shared.coverage.add('delivered-during-recheck');
  }

  #checkEvictions({ view, index }: Step): void {
    let evicted = 0;
    for (const name of view.topics()) {
      const number = view.topic(name)?.number ?? 0;
      const total = view.stats(name)?.discarded.overflow ?? 0;
      evicted += total - (this.#evicted.get(number) ?? 0);
      this.#evicted.set(number, total);
    }
    const { steps = Infinity } = this.#limits ?? {};
    if (evicted <= steps) return;
    throw new InvariantViolated(
      `entry ${index} evicted ${evicted} messages, but has only ${steps} steps`,
    );
  }

  /** Checks that an entry leaves settlements over only if it may have used up its budget, and always makes progress. */
  #checkStop(listed: number, settled: number, { index }: Step): void {
    if (settled >= listed) return;
    if (settled === 0 || !this.isSmall)
      throw new InvariantViolated(`entry ${index} applied ${settled} of ${listed} settlements`);
    this.#shared.coverage.add('settlements-left-over');
  }

  /** Checks that only the last message of a receive reaches the byte limit. */
  #checkReceive({ deliveries }: Extract<QueueResult, { kind: 'received' }>, { index }: Step): void {
    const { bytes: bytesMax = Infinity } = this.#limits ?? {};
    let [bodyBytes, bytes] = [0, 0];
    for (const { message } of deliveries) {
      if (bytes >= bytesMax) {
        throw new InvariantViolated(
          `entry ${index} leased another message after ${bytes} of ${bytesMax} bytes`,
        );
      }
      bodyBytes += message.body.length;
      bytes += message.body.length;
      for (const [name, value] of message.attributes) bytes += name.length + value.length + 256;
    }
    if (bytes >= bytesMax && bodyBytes < bytesMax)
      this.#shared.coverage.add('attributes-filled-receive');
  }

  /** Makes all issued tokens unknown, so that the audit expects them to fail. Their leases are still tracked. */
  #revokeTokens(): void {
    const { leases, coverage } = this.#shared;
    const all = [...leases.values()];
    leases.clear();
    for (const [index, lease] of all.entries()) leases.set(`revoked ${index}`, lease);
    coverage.add('secret-renewed');
  }
}
