import { delay } from '../platform/delay.ts';
import { emitWarning } from '../platform/runtime.ts';
import { type LeasedJob, type RecordRequest, StepJournal, stepKey } from '../steps/step-journal.ts';

/** The pause between reads while a handler waits. These clusters have no long poll for steps. */
const POLL_PAUSE_MS = 100;

let hasWarned = false;

/** The journal for a cluster that has `durableSteps`, but not yet `stepProtocol`. */
export class LegacyJournal extends StepJournal {
  override readonly isLegacy = true;

  override async load(afterOrder?: number): Promise<void> {
    const { steps, lastOrder } = await this.list(afterOrder === undefined ? {} : { afterOrder });
    if (lastOrder < this.lastOrder) return;
    for (const step of steps) this.put(step);
    this.lastOrder = lastOrder;
  }

  override async poll(): Promise<void> {
    await delay(POLL_PAUSE_MS);
    await this.load(this.lastOrder);
  }

  override async record(request: RecordRequest): Promise<boolean> {
    const { suspended, steps, lastOrder } = await this.send(request, '');
    for (const [index, step] of steps.entries()) {
      const outcome = request.updates[index]?.outcome;
      const isNext = outcome !== undefined && step.order === this.lastOrder + 1;
      if (isNext) this.lastOrder++;
      if (isNext || !this.steps.has(stepKey(step))) this.put(step, outcome);
    }
    if (!suspended && lastOrder > this.lastOrder) await this.load(this.lastOrder);
    return suspended;
  }

  /** Wakes the job with a signal, because these clusters cannot return a suspended job to its worker. */
  override async resume({ deliveries }: LeasedJob): Promise<undefined> {
    const { api, topic } = this.parts;
    const name = `rrmq:resume:${deliveries}`;
    const request = { name: 'sendSignal', params: { topic, id: this.id }, body: { name } } as const;
    try {
      await api.pending.runUncounted({}, (scope) => api.call(request, scope));
    } catch {
      if (hasWarned) return;
      hasWarned = true;
      emitWarning(
        `Job ${this.id} in topic ${JSON.stringify(topic)} was suspended while its handler was working outside a step. The job continues only when one of its waits ends. Finish upgrading the cluster, or move that work into job.step().`,
        'RRMQ_WORK_OUTSIDE_STEP',
      );
    }
  }
}
