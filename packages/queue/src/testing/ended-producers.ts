// Builds the producer table of an old cluster. Filling it with requests would take 6.4 million publishes.
import { logIndex, logTime } from '@rrmq/raft';
import { type Command, encodeCommand } from '../commands/command.ts';
import { PRODUCERS_MAX, RESULTS_PER_PRODUCER_MAX } from '../limits.ts';
import { QueueMachine } from '../queue-machine.ts';
import { encodeSnapshot } from '../snapshot/snapshot-transfer.ts';
import { flushState } from '../state/persistence/flush.ts';
import { loadState } from '../state/persistence/loading.ts';
import { MemoryStoreHost } from '../store/memory-store.ts';

/**
 * Returns the chunks of a backup with one empty topic. Its producers have been active in the order
 * of `ids`, and all have the same full list of results, in epoch 0.
 */
export async function backUpEndedProducers(
  topic: string,
  ids: readonly string[],
): Promise<Iterable<Buffer>> {
  const results = Array.from({ length: RESULTS_PER_PRODUCER_MAX }, (_, at) => ({
    first: at + 1,
    count: 1,
  }));
  const messages = results.map(() => ({ contentType: '', body: '' }));
  const commands: Command[] = [
    { kind: 'create-topic', topic },
    { kind: 'publish', topic, producer: undefined, messages },
    { kind: 'purge', topic, state: 'all' },
  ];
  const host = new MemoryStoreHost();
  const machine = new QueueMachine({ host });
  await machine.open(1);
  for (const [at, command] of commands.entries())
    machine.apply(encodeCommand(command), logTime(0), logIndex(at + 1));
  await machine.flush();
  await machine.close();

  const store = await host.open(1);
  const options = { producersMax: PRODUCERS_MAX, keyCacheBytes: 0, taskRunners: [] };
  const state = await loadState({ ...options, store, turn: async () => host.turn() });
  const slot = state.slotsUsed;
  for (const [at, id] of ids.entries())
    state.producers.restore({
      slot,
      id,
      epoch: 0,
      sequence: results.length,
      order: at + 1,
      results,
    });
  await flushState(state, store, undefined);
  return encodeSnapshot(store);
}
