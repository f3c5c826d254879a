import type { Raft } from '../core/raft.ts';
import type { Settings } from '../core/settings.ts';
import type { DurableLog } from '../log/log.ts';
import type { StateMachine } from '../ports.ts';
import type { NodeEvent } from './events.ts';
import type { Ports } from './options.ts';

/** What the parts of a running node share: its core, log, state machine and ports, and the way back into its turns. */
export interface NodeContext extends Omit<Ports, 'disk'> {
  readonly core: Raft;
  readonly log: DurableLog;
  readonly machine: StateMachine<unknown>;
  readonly settings: Settings;
  readonly isStopped: () => boolean;
  /** Asks for a turn soon. */
  readonly schedule: () => void;
  /** Runs `act`, which changes the core between turns, and asks for a turn. Does nothing once the node has stopped. */
  readonly step: (act: () => void) => void;
  readonly emit: (event: NodeEvent) => void;
  /** Stops the node: it acknowledges nothing any more. */
  readonly fail: (error: unknown) => void;
}
