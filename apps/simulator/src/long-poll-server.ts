import type { Command, QueueResult } from '@rrmq/queue';
import { type ReceiveOutcome, type ReceiveRequest, WaitingReceives } from '@rrmq/queue/internal';
import { commandOf } from '@rrmq/queue/testing';
import type { Group, Outcome } from '@rrmq/raft';
import { assert } from '@rrmq/raft/internal';
import type { Audit } from './audit/audit.ts';
import { LongPollAudit } from './audit/long-poll-audit.ts';
import type { Boot, Cluster } from './cluster.ts';
import type { Coverage } from './coverage.ts';
import type { Calls } from './linearizability/lease-history.ts';
import { newSecret } from './random.ts';

interface LongPollWorld {
  readonly cluster: Cluster;
  readonly audit: Audit;
  readonly coverage: Coverage;
  /** Records the node's commands for the linearizability search. */
  readonly calls: Calls | undefined;
}

/**
 * Runs the production `WaitingReceives` in one process of a node, and calls it as the HTTP server does. Its commands
 * pass the same checks as the commands of clients, and `LongPollAudit` checks its responses.
 */
export class LongPollServer {
  readonly #boot: Boot;
  readonly #world: LongPollWorld;
  readonly #audit: LongPollAudit;
  readonly #receives: WaitingReceives;

  constructor(boot: Boot, world: LongPollWorld) {
    const { node, machine, process } = boot;
    const random = world.cluster.random.fork();
    this.#boot = boot;
    this.#world = world;
    this.#audit = new LongPollAudit(boot, world.cluster, world.coverage);
    this.#receives = new WaitingReceives({
      group: {
        logTime: () => node.logTime(),
        propose: this.#propose,
        read: (done, slackMs) => node.read(this.#audit.reading(done), slackMs),
        status: () => node.status(),
        watchProgress: (listener) => node.watchProgress(listener),
      },
      queue: machine,
      timers: process.timers,
      newSecret: () => newSecret(random),
    });
  }

  /** Sends a receive request to the node. Returns a function that closes the connection. */
  receive(request: ReceiveRequest, done: (outcome: ReceiveOutcome) => void): () => void {
    const { process } = this.#boot;
    const { committed } = this.#world.cluster.safety;
    let cancel: (() => void) | undefined;
    // A paused process notices both the request and the closed connection when it resumes.
    process.run(() => {
      const poll = this.#audit.opened(request, committed);
      const cancelWait = this.#receives.receive(poll.request, (outcome) => {
        this.#audit.responded(poll, outcome);
        done(outcome);
      });
      cancel = () => {
        this.#audit.cancelled(poll);
        cancelWait();
      };
    });
    return () => process.run(() => cancel?.());
  }

  /** Lets the waiting requests follow a client's command, if it is a publish. Call this right after proposing it. */
  proposed(command: Command): void {
    const plain = command.kind === 'once' ? command.command : command;
    if (plain.kind !== 'publish') return;
    const { topic, messages } = plain;
    const ready = messages.filter(({ delayMs = 0, deliverAt }) => !delayMs && !deliverAt);
    const waiting = this.#receives.waitingFor(topic);
    this.#receives.publishing(topic, ready.length);
    this.#world.coverage.add('poll-behind-publish', waiting - this.#receives.waitingFor(topic));
  }

  /** Records that another node has received a heartbeat from this node. */
  heartbeatArrived(): void {
    this.#audit.heartbeatArrived();
  }

  readonly #propose: Group<QueueResult>['propose'] = (bytes, done, effect) => {
    const { cluster, audit, calls } = this.#world;
    const { core, node } = this.#boot;
    assert(bytes instanceof Uint8Array, 'a long poll must propose an encoded command');
    const encoded = Buffer.from(bytes);
    const command = commandOf(encoded);
    assert(
      command?.kind === 'receive' || command?.kind === 'settle',
      'a long poll may propose only receive and settle commands',
    );
    const call = calls?.begin(`node ${core.id}`, command, cluster.world.now());
    const record = (outcome: Outcome<QueueResult>): void => {
      if (outcome.kind === 'committed') audit.checkResponse(encoded, outcome);
      if (call !== undefined) calls?.end(call, outcome, cluster.world.now());
    };
    const proposal = this.#audit.proposed(command);
    const end = (outcome: Outcome<QueueResult>, listener: () => void): void => {
      record(outcome);
      this.#audit.ended(proposal, outcome, listener);
    };
    const respond = (outcome: Outcome<QueueResult>): void => {
      if (outcome.kind !== 'unknown' || outcome.later === undefined)
        return end(outcome, () => done(outcome));
      const { later } = outcome;
      return end(outcome, () =>
        done({
          kind: 'unknown',
          later: (listener) => later((final) => end(final, () => listener(final))),
        }),
      );
    };
    node.propose(bytes, respond, effect);
  };
}
