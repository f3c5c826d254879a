import { expect, it } from '@jest/globals';
import type { QueueMachine } from '@rrmq/queue';
import type { OutcomeWatcher } from '@rrmq/queue/internal';
import * as fc from 'fast-check';
import { newMemory, runStep } from './support/history.ts';
import { Life } from './support/life.ts';
import type { MachineTarget } from './support/machine-target.ts';
import { someDurableHistories } from './support/some-durable-jobs.ts';
import { portraitOf } from './support/target.ts';

const numRuns = Number(process.env['RRMQ_MODEL_RUNS'] ?? 25);

/** Watches every job and flow, and collects the IDs that it is notified of. */
class Watcher implements OutcomeWatcher {
  readonly ended = new Set<string>();
  readonly notified = new Set<string>();
  hasLostTrack = false;

  isWatched(): boolean {
    return true;
  }

  changed(topicNumber: number, sequence: number): void {
    this.notified.add(`${topicNumber}-${sequence}`);
  }

  message(topicNumber: number, sequence: number): void {
    this.changed(topicNumber, sequence);
    this.ended.add(`${topicNumber}-${sequence}`);
  }

  flow(flow: number): void {
    this.message(0, flow);
  }

  all(): void {
    this.hasLostTrack = true;
  }
}

/** Returns the unfinished jobs and flows. */
const findAwaited = (target: MachineTarget) => ({
  flows: [...target.flows.before(Infinity)].filter(({ state }) => state === 'running'),
  jobs: [...target.machine.topicsAfter(0)].flatMap(({ name, number }) =>
    target
      .messages(name)
      .filter(({ state }) => state !== 'dead')
      .map((peeked) => ({ name, number, peeked })),
  ),
});

function* findMissed(
  machine: QueueMachine,
  { ended, notified }: Watcher,
  awaited: ReturnType<typeof findAwaited>,
): Generator<string> {
  const numbers = new Set(Array.from(machine.topicsAfter(0), ({ number }) => number));
  for (const { name, number, peeked } of awaited.jobs) {
    const { sequence, job } = peeked.message;
    const [id, { state = 'gone' } = {}] = [
      `${number}-${sequence}`,
      machine.message(name, sequence),
    ];
    if (state === peeked.state) continue;
    if (!(['gone', 'dead', 'completed'].includes(state) ? ended : notified).has(id))
      yield `${id} went from ${peeked.state} to ${state} unnoticed`;
    const original = job?.links?.original ?? { topicNumber: number, sequence };
    if (
      numbers.has(original.topicNumber) &&
      !(machine.jobs.find(original) ?? machine.jobs.recent(original))
    )
      yield `${id} has no outcome`;
  }
  for (const { number } of awaited.flows) {
    const flow = machine.flows.find(number) ?? machine.flows.recent(number)?.flow;
    if (flow === undefined) yield `flow ${number} has no outcome`;
    else if (flow.state !== 'running' && !ended.has(`0-${number}`))
      yield `flow ${number} ended unnoticed`;
  }
}

it('a watcher on one of three replicas learns every outcome and changes no state', async () => {
  await fc.assert(
    fc.asyncProperty(someDurableHistories, async (steps) => {
      const [watched, plain, restarting] = [
        await Life.begin(),
        await Life.begin(),
        await Life.begin(),
      ];
      const replicas = [watched, plain, restarting].map(({ target }) => ({
        target,
        memory: newMemory(),
      }));
      const { machine } = watched.target;
      for (const [at, step] of steps.entries()) {
        const [watcher, awaited] = [new Watcher(), findAwaited(watched.target)];
        machine.watchOutcomes(watcher);
        for (const { target, memory } of replicas) runStep(target, step, memory);
        expect(watcher.hasLostTrack ? [] : [...findMissed(machine, watcher, awaited)]).toEqual([]);
        expect(new Set(replicas.map(({ target }) => target.machine.stateHash)).size).toBe(1);
        if (at % 10 === 9) await restarting.meet('reopen');
      }
      expect(portraitOf(restarting.target)).toEqual(portraitOf(watched.target));
      expect(
        Buffer.concat(await watched.snapshot()).equals(Buffer.concat(await plain.snapshot())),
      ).toBe(true);
    }),
    { numRuns },
  );
});
