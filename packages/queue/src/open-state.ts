import type { LoggedCommands } from '@rrmq/raft';
import { taskRunners } from './commands/advance.ts';
import { PRODUCERS_MAX } from './limits.ts';
import type { QueueMachineOptions } from './queue-machine-options.ts';
import { KEY_CACHE_BYTES } from './state/keys/key-table.ts';
import { loadState } from './state/persistence/loading.ts';
import { Sweeper } from './state/persistence/sweeper.ts';
import type { QueueState } from './state/queue-state.ts';
import type { Store } from './store/store.ts';
import { VERSION_MAX, ensureSupported } from './versions.ts';

/** An open store and the state loaded from it. */
export interface Opened {
  readonly store: Store;
  readonly state: QueueState;
  readonly sweeper: Sweeper;
}

/** Opens a generation of the store and loads its state. Throws if the state needs a newer cluster version. */
export async function openState(
  options: QueueMachineOptions,
  generation: number,
  log: LoggedCommands | undefined,
): Promise<Opened> {
  const { host, keyCacheBytes = KEY_CACHE_BYTES, supportedVersion = VERSION_MAX } = options;
  const { producersMax = PRODUCERS_MAX, onFailure = () => undefined } = options;
  const store = await host.open(generation, log);
  const turn = async () => host.turn();
  const state = await loadState({ store, producersMax, keyCacheBytes, taskRunners, turn });
  ensureSupported(state.version, supportedVersion);
  state.supportedVersion = supportedVersion;
  state.recentHashes.note(state.index, state.hash.value);
  const rest = async () => host.rest();
  return { store, state, sweeper: new Sweeper({ store, state, rest, onFailure }) };
}
