// The simulator and the tests of other packages import this file as `@rrmq/raft/testing/internal`.
// That entry point exists only in the repository.

export type { AppliedCommand, ClocksSet, TermStart } from '../src/testing/observed-machine.ts';
export type {
  SimBoot,
  SimClusterOptions,
  SimMachineHost,
} from '../src/testing/sim-cluster-options.ts';
export { DIRECTORY, SimCluster } from '../src/testing/sim-cluster.ts';
export { SimDisk, lastFrame } from '../src/testing/sim-disk.ts';
export { SimNetwork, SimPeerAuth } from '../src/testing/sim-network.ts';
export { SimProcess } from '../src/testing/sim-process.ts';
export { SimClock, SimWorld } from '../src/testing/sim-world.ts';
