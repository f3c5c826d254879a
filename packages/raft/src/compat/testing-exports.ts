export type {
  /** @deprecated */ AppliedCommand as ExecutedEntry,
} from '../testing/observed-machine.ts';
export { /** @deprecated */ Safety } from '../testing/safety.ts';
export { /** @deprecated */ SafetyViolated } from '../testing/safety-violated.ts';
export type { /** @deprecated */ SimDiskImage } from '../testing/sim-disk.ts';
export type { /** @deprecated */ SimNetworkFaults } from '../testing/sim-stream.ts';
export type { /** @deprecated */ ClockFault } from '../testing/sim-world.ts';
