import { QUIET_MS } from '@rrmq/queue/internal';
import type { Scan } from '../selecting/scanning.ts';
import { DeathLog } from './death-log.ts';
import type { Examined, Finding } from './finding.ts';
import { mergeLeads, selectJobs } from './outage-jobs.ts';
import { limitRedrive } from './redrive-offers.ts';

/** An ended problem follows its jobs for a day. The margin covers the time until a check sees its end. */
const FOLLOWED_MS = 25 * 3_600_000;

/** Keeps a death log for each topic that has an outage, or whose outage is still listed as ended. */
export class OutageDeaths {
  readonly #topics = new Map<number, { readonly log: DeathLog; foundAt: number }>();

  find(topicNumber: number): DeathLog | undefined {
    return this.#topics.get(topicNumber)?.log;
  }

  /**
   * Reads the new deaths of a topic, and restricts the redrive of each finding to the jobs of its
   * outage. `previous` has the results of the last check.
   */
  *select(
    { node: { queue }, topic, now }: Examined,
    findings: readonly Finding[],
    previous: readonly Finding[],
    endsMs: number,
  ): Scan<readonly Finding[]> {
    const starts = findings.flatMap(({ outage }) => outage?.startedAt ?? []);
    const log = this.find(topic.number) ?? (starts.length > 0 ? new DeathLog() : undefined);
    if (log === undefined) return findings;
    if (starts.length > 0) this.#topics.set(topic.number, { log, foundAt: now });
    // The deaths before an outage show which errors are usual.
    const since = starts.length > 0 ? Math.min(...starts) - QUIET_MS : undefined;
    yield* log.read(queue, topic, since, endsMs);
    return findings.map((finding) => {
      if (finding.outage === undefined) return finding;
      const known = previous.find(
        ({ fields, variant }) => fields.kind === finding.fields.kind && variant === finding.variant,
      );
      const leads = mergeLeads(log, finding, finding.outage, known?.outage);
      const outage = { ...finding.outage, leads };
      return limitRedrive(queue, { ...finding, outage }, selectJobs(log, outage));
    });
  }

  forgetUnused(now: number): void {
    for (const [number, { foundAt }] of this.#topics)
      if (now - foundAt > FOLLOWED_MS) this.#topics.delete(number);
  }
}
