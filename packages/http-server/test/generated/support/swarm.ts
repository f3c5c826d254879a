import { createHash } from 'node:crypto';

/**
 * Decides which endpoints, fields and values one phase of a scenario uses. Using a few features heavily reaches
 * states that an even mix of all features almost never does. This technique is called swarm testing.
 *
 * Each decision depends only on the seed and its name, so a new field does not change the other decisions.
 */
export class Swarm {
  readonly #seed: string;

  constructor(seed: string) {
    this.#seed = seed;
  }

  pick<Option>(name: string, options: readonly Option[]): Option {
    return options[this.#digest(name).readUInt32BE() % options.length] as Option;
  }

  /** Returns about half of the options, and at least one. */
  some<Option>(name: string, options: readonly Option[]): Option[] {
    const digest = this.#digest(name);
    const chosen = options.filter((_, index) => (digest.at(-1 - index) ?? 0) < 128);
    return chosen.length > 0 ? chosen : [this.pick(name, options)];
  }

  #digest(name: string): Buffer {
    return createHash('sha256').update(`${this.#seed} ${name}`).digest();
  }
}
