import {
  type Command,
  MemoryStoreHost,
  type NewMessage,
  QueueMachine,
  type QueueResult,
  type Settlement,
  VERSION_MAX,
  encodeCommand,
} from '@rrmq/queue';
import { type ReceiveOutcome, type ReceiveRequest, WaitingReceives } from '@rrmq/queue/internal';
import { logIndex, logTime } from '@rrmq/raft';
import { LeaderWorld } from './leader-world.ts';

/** A receive and its outcome. The test can disconnect its client. */
export interface OpenReceive {
  outcome: ReceiveOutcome | undefined;
  leave: () => void;
}

interface WorldOptions {
  readonly waitersMax?: number;
  readonly version?: number;
}

/** A fake leader with a real queue. Each turn applies the proposed commands as one batch. */
export class MachineWorld extends LeaderWorld {
  readonly machine = new QueueMachine({ host: new MemoryStoreHost() });
  readonly receives: WaitingReceives;
  /** The command kinds in the log, as one list per batch. */
  readonly batches: string[][] = [];
  #index = 0;

  private constructor(waitersMax?: number) {
    super();
    this.receives = new WaitingReceives({
      group: this,
      queue: this.machine,
      timers: this.timers,
      newSecret: () => Buffer.alloc(16, 7),
      ...(waitersMax === undefined ? {} : { waitersMax }),
    });
  }

  /** Creates a leader that has topic `t`. A test of old data can start below the newest `version`. */
  static async start({
    waitersMax,
    version = VERSION_MAX,
  }: WorldOptions = {}): Promise<MachineWorld> {
    const world = new MachineWorld(waitersMax);
    await world.machine.open(1);
    world.run({ kind: 'raise-version', version });
    world.run({ kind: 'create-topic', topic: 't' });
    world.batches.length = 0;
    return world;
  }

  get entries(): string[] {
    return this.batches.flat();
  }

  /** Runs one turn, which applies the proposed commands and confirms the pending reads. */
  turn(): void {
    const batch = [...this.offered];
    if (batch.length > 0) this.batches.push(batch.map(({ command }) => command?.kind ?? '?'));
    for (const offered of batch) offered.commit(this.#apply(offered.bytes));
    this.answerReads();
    if (batch.length > 0) this.progress();
  }

  /** Runs turns until nothing is in flight. */
  settle(): void {
    for (let turns = 0; this.offered.length + this.reads.length > 0; turns += 1) {
      if (turns > 100) throw new Error('it never ends');
      this.turn();
    }
  }

  /** Applies a single command directly. */
  run(command: Command): QueueResult {
    const result = this.#apply(encodeCommand(command));
    this.progress();
    return result;
  }

  /** Moves the wall clocks. Log time follows them forward, but never back. */
  moveClocks(ms: number): void {
    const steppedMs = Math.max(ms - this.machine.aheadMs, 0);
    const aheadMs = Math.max(this.machine.aheadMs - ms, 0);
    this.nowMs += steppedMs;
    this.#index += 1;
    this.machine.clocksSet(logTime(this.nowMs), { steppedMs, aheadMs }, logIndex(this.#index));
    this.progress();
    this.settle();
  }

  /** Loses leadership while the first command is in flight, and reports its outcome later. */
  loseLead(): { readonly commit: () => void; readonly replace: () => void } {
    const [offered] = this.offered;
    if (offered === undefined) throw new Error('nothing is on its way');
    const tell = offered.doubt();
    this.enterTerm(false);
    return {
      commit: () => {
        const result = this.#apply(offered.bytes);
        tell({ kind: 'committed', index: logIndex(this.#index), at: logTime(this.nowMs), result });
      },
      replace: () => tell({ kind: 'refused', reason: 'not-leader' }),
    };
  }

  /** Proposes a publish the way a request handler does. */
  publish(bodies: readonly string[], how: Partial<NewMessage> = {}, topic = 't'): void {
    const messages = bodies.map((body) => ({ contentType: 'text/plain', body, ...how }));
    const command = { kind: 'publish', topic, producer: undefined, messages } as const;
    this.propose(encodeCommand(command), () => undefined);
    this.receives.publishing(topic, bodies.length);
  }

  receive(request: Partial<ReceiveRequest> = {}): OpenReceive {
    const open: OpenReceive = { outcome: undefined, leave: () => undefined };
    const whole = { topic: 't', max: 1, waitMs: 1000, settle: [], ...request };
    open.leave = this.receives.receive(whole, (outcome) => {
      if (open.outcome !== undefined) throw new Error('it ended twice');
      open.outcome = outcome;
    });
    return open;
  }

  /** Leases the next message in a separate turn and returns its token. */
  lease(): Buffer {
    const open = this.receive({ waitMs: 0 });
    this.settle();
    const { outcome } = open;
    const token = outcome?.kind === 'received' ? outcome.deliveries[0]?.token : undefined;
    if (token === undefined) throw new Error('nothing was leased');
    return token;
  }

  #apply(bytes: Uint8Array): QueueResult {
    this.#index += 1;
    return this.machine.apply(Buffer.from(bytes), logTime(this.nowMs), logIndex(this.#index));
  }
}

/** Returns the bodies that a receive got. */
export function bodiesOf({ outcome }: OpenReceive): string[] | undefined {
  if (outcome?.kind !== 'received') return undefined;
  return outcome.deliveries.map(({ message }) => message.body.toString());
}

export const ack = (token: Buffer): Settlement => ({ action: 'ack', token });
