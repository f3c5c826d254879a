import type { NodeInfo } from '@rrmq/http-server';
import type { QueueResult } from '@rrmq/queue';
import type { Member, NodeAddress, RaftNode } from '@rrmq/raft';
import type { Logger } from 'pino';
import { askReadiness } from '../peers/peer-query.ts';
import type { Secrets } from '../settings/secrets.ts';
import type { DataChecker } from './data-checker.ts';
import { type CheckState, type Permit, RepairPermits } from './repair-permits.ts';

const POLL_MS = 1_000;

/** A refused request may have cost the other voters a full check, so the delay grows. */
const RETRY_MS_MAX = 60_000;

const MANUAL = 'See docs/operate/damaged-data.md.';

/** Lets a running node replace itself. Only a node that was started with `--peers` has one. */
export interface Replacement {
  /** Whether an earlier run found damage or failed to read, but the node has kept its data. */
  readonly suspectsDamage: boolean;
  ask(leader: NodeAddress, own: NodeAddress, secrets: Secrets): Promise<Permit>;
  /** Ends the process, so that the next run replaces the data. */
  restart(): void;
  /** Records that the files have passed a check. */
  recordPass(): void;
  /** Records that the node is about to open its files. Without `recordStop`, the run has crashed. */
  recordStart(): void;
  recordStop(): void;
}

interface DamageHandlerOptions {
  readonly node: RaftNode<QueueResult>;
  readonly address: NodeAddress;
  readonly checker: DataChecker;
  readonly replacement?: Replacement;
  readonly secrets: () => Secrets;
  readonly logger: Logger;
}

/** Acts on damage in a running node, and takes part in the repairs of other nodes. */
export class DamageHandler {
  readonly #options: DamageHandlerOptions;
  readonly #permits: RepairPermits;
  /** This node's check for the leader's latest round. */
  #check: { readonly round: string; state: CheckState } | undefined;
  /** Whether a repeated check has found the reported damage too. */
  #isConfirmed = false;
  #refusal: string | undefined;
  #loggedAdvice: string | undefined;
  #retries = 0;
  #retryAtMs = 0;

  constructor(options: DamageHandlerOptions) {
    const { node } = options;
    this.#options = options;
    this.#permits = new RepairPermits({
      status: () => node.status(),
      gauges: () => node.admin.gauges(),
      askVoter: async (voter, round) => this.#askVoter(voter, round),
      nowMs: () => performance.now(),
    });
  }

  /** Starts the background work, which ends when the checker stops. */
  start(): void {
    const { node, checker, replacement } = this.#options;
    checker.start(node);
    if (replacement?.suspectsDamage) void checker.checkFully(node);
    void this.#run();
  }

  report(): ReturnType<NonNullable<NodeInfo['data']>> {
    const { checkedAtMs, damaged } = this.#options.checker;
    return { checkedAtMs, damaged, advice: damaged && this.#advise() };
  }

  /** Responds to a request from `repair-requests.ts`. */
  async respond(step: 'permit' | 'check', query: URLSearchParams): Promise<object> {
    if (step === 'check') return { state: this.#checkFor(query.get('round') ?? undefined) };
    const { role, leader, configuration } = this.#options.node.status();
    if (role !== 'leader') {
      const voters = configuration.members.filter(({ id }) => configuration.voters.includes(id));
      return { leader: leader?.address, voters: voters.map(({ address }) => address) };
    }
    const { parsePermitRequest } = await import('./repair-requests.ts');
    return this.#permits.decide(parsePermitRequest(query));
  }

  async #askVoter({ id, address }: Member, round: string | undefined): Promise<CheckState> {
    if (id === this.#options.node.status().id) return this.#checkFor(round);
    const { askVoter } = await import('./repair-requests.ts');
    return askVoter(address, round, this.#options.secrets());
  }

  #checkFor(round: string | undefined): CheckState {
    const { checker } = this.#options;
    if (checker.damaged !== undefined) return 'failed';
    if (round === undefined) return 'idle';
    if (this.#check?.round === round) return this.#check.state;
    // The check of an earlier round must end first, so that checks cannot pile up.
    if (this.#check?.state !== 'running') void this.#runCheck(round);
    return 'running';
  }

  async #runCheck(round: string): Promise<void> {
    const { node, checker } = this.#options;
    this.#check = { round, state: 'running' };
    const hasPassed = await checker.checkFully(node);
    this.#check = { round, state: hasPassed ? 'passed' : 'failed' };
  }

  async #run(): Promise<void> {
    const { checker, logger } = this.#options;
    while (await checker.sleep(POLL_MS)) {
      try {
        if (checker.damaged !== undefined) await this.#handleDamage();
        else this.#handleIntact();
      } catch (error) {
        // The majority may need this node, so a failed repair must not stop it.
        logger.warn({ event: 'repair-failed', err: error }, 'A step of the repair failed');
        await checker.sleep(RETRY_MS_MAX);
      }
    }
  }

  #handleIntact(): void {
    const { checker, replacement } = this.#options;
    this.#isConfirmed = false;
    if (checker.checkedAtMs !== undefined) replacement?.recordPass();
  }

  async #handleDamage(): Promise<void> {
    const { node, replacement, logger } = this.#options;
    if (node.status().role === 'leader') await this.#handOver();
    if (!this.#isConfirmed && !(await this.#confirm())) return;
    if (replacement !== undefined) await this.#tryReplacing(replacement);
    const advice = this.#advise();
    if (advice !== this.#loggedAdvice) logger.warn({ event: 'repair-status' }, advice);
    this.#loggedAdvice = advice;
  }

  /** Repeats the check, because a disk error can pass. Resolves to whether the damage remains. */
  async #confirm(): Promise<boolean> {
    const { node, checker } = this.#options;
    if (performance.now() < this.#retryAtMs) return false;
    this.#isConfirmed = await checker.confirmDamage(node);
    if (!this.#isConfirmed) this.#backOff();
    return this.#isConfirmed;
  }

  /** Transfers leadership to a voter that reports no damage, so that it cannot come back. */
  async #handOver(): Promise<void> {
    const { node, secrets } = this.#options;
    const { members, voters } = node.status().configuration;
    // A transfer blocks writes until the target has caught up, which the damage may prevent.
    const candidates = node.admin
      .gauges()
      .peers.filter(({ live, lagMs = Infinity }) => live && lagMs <= POLL_MS)
      .map(({ id }) => id);
    for (const { id, address } of members) {
      if (!voters.includes(id) || !candidates.includes(id)) continue;
      const report = (await askReadiness(address, secrets().tls)) as PeerReport | undefined;
      if (!report || report.data?.damaged !== undefined) continue;
      if ((await node.admin.transfer(id)).kind === 'done') return;
    }
  }

  async #tryReplacing(replacement: Replacement): Promise<void> {
    const { node, address, checker, secrets } = this.#options;
    const { leader } = node.status();
    if (leader === undefined || performance.now() < this.#retryAtMs) return;
    const permit = await replacement.ask(leader.address, address, secrets());
    this.#refusal = permit.kind === 'refused' ? permit.why : undefined;
    if (permit.kind === 'refused') this.#backOff();
    // The permission can come long after the finding.
    if (permit.kind === 'allowed' && (await this.#confirm()) && !checker.signal.aborted)
      replacement.restart();
  }

  #backOff(): void {
    this.#retries += 1;
    this.#retryAtMs = performance.now() + Math.min(this.#retries * POLL_MS, RETRY_MS_MAX);
  }

  #advise(): string {
    const { node, replacement } = this.#options;
    if (node.status().members.length === 1)
      return `This is the only copy of the data, and the node may not start again. Stop the publishers and the workers, and try to save a backup. Then stop the node and run "rrmq-node salvage" on its data directory. Restore a backup only if that fails. ${MANUAL}`;
    if (replacement !== undefined && this.#refusal === undefined)
      return "The node will replace its data once the other voters have checked theirs. Check the node's disk, and repeat any backup that has failed.";
    const why = this.#refusal ?? 'it was not started with --peers';
    return `The node cannot replace its data by itself, because ${why}. Keep it running, and save a backup once an intact node leads. Replace the node only when the others are a healthy majority. ${MANUAL}`;
  }
}

interface PeerReport {
  readonly data?: { readonly damaged?: unknown };
}
