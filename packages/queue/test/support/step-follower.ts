import { crc32 } from 'node:zlib';
import { has } from '@rrmq/contract/features';
import type { QueueMachine } from '@rrmq/queue';

/** The fields of a step have another order once it has been flushed. */
const sortFields = (_: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** Keeps a copy of the steps of every job, and updates it only with the changes after its revision, as a worker does. */
export class StepFollower {
  readonly #copies = new Map<
    number,
    { revision: number; topic: string | undefined; steps: Map<number, string> }
  >();

  /** Updates the copies, and returns a description of each step that they have missed. */
  findMissed(machine: QueueMachine): string[] {
    const { flows } = machine;
    if (!has(machine, 'stepProtocol')) return [];
    return [...flows.before(Infinity)].flatMap(({ number, lastOrder, revision = 0 }) => {
      if (lastOrder === undefined) return [];
      const read = (position: number): string =>
        JSON.stringify(
          [flows.step(number, position)?.durable, crc32(flows.result(number, position) ?? '')],
          sortFields,
        );
      const [all, kept] = [flows.positions(number).slice(1), this.#copies.get(number)];
      // The worker of another topic starts without a copy.
      const { topic } = flows.step(number, 0) ?? {};
      const copy = kept?.topic === topic ? kept : undefined;
      const steps = copy?.steps ?? new Map<number, string>();
      for (const position of copy ? flows.positions(number, copy.revision) : all)
        steps.set(position, read(position));
      this.#copies.set(number, { revision, topic, steps });
      return all
        .filter((position) => steps.get(position) !== read(position))
        .map((position) => `step ${position} of flow ${number} has changed without a revision`);
    });
  }
}
