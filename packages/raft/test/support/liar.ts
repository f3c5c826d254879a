import type { Raft } from '../../src/core/raft.ts';

/** False values for a core to report. */
export type Lies = Partial<
  Pick<
    Raft,
    | 'id'
    | 'role'
    | 'term'
    | 'vote'
    | 'committed'
    | 'applied'
    | 'last'
    | 'durable'
    | 'compacted'
    | 'configuration'
    | 'configurationIndex'
    | 'pendingBytes'
    | 'windowBytes'
    | 'termAt'
    | 'entriesFrom'
    | 'peers'
  >
>;

/** Wraps a core and overrides some of its properties. The overrides can be changed later. */
export function liar(core: Raft, lies: Lies): Raft {
  return new Proxy(core, {
    get: (target, name): unknown => {
      if (name in lies) return Reflect.get(lies, name);
      const found: unknown = Reflect.get(target, name, target);
      // Methods look at private fields, which only the core itself has.
      return typeof found === 'function' ? (found.bind(target) as unknown) : found;
    },
  });
}
