/** Three machines, a single server and the operator's computer, with the operations that the checks perform on them. */
import assert from 'node:assert/strict';
import { until } from './machines.mjs';
import { readBlocks } from './page.mjs';

/** @import { Machine } from './machines.mjs' */

/** Number of messages per `rrmq publish` command. */
const BATCH = 50;

/** Upper bound on publish commands during one reboot. A reboot finishes long before it is reached. */
const BATCHES_MAX = 200;

export class Site {
  /** Code blocks that have not run yet. */
  blocks = readBlocks();
  /** @type {string[]} Messages whose publish was acknowledged. */
  published = [];
  /** @type {'http' | 'https'} */
  scheme = 'http';

  /**
   * @param {Machine} computer
   * @param {readonly [Machine, Machine, Machine]} machines
   * @param {Machine} single the machine for a single server
   */
  constructor(computer, machines, single) {
    this.single = single;
    this.computer = computer;
    this.machines = machines;
  }

  /**
   * Runs the next block of a section, line by line and machine by machine. Returns the last output.
   * @param {string} section
   */
  async follow(section) {
    const block = this.blocks.find((each) => each.section === section);
    assert(block !== undefined, `expected another code block under "${section}"`);
    this.blocks = this.blocks.filter((each) => each !== block);
    const machines = new Map([
      ['on your computer', [this.computer]],
      ['on each machine', [...this.machines]],
      ['on one machine', [this.machines[0]]],
    ]).get(block.where);
    assert(
      machines !== undefined,
      `the code block under "${section}" must start with a comment that says where to run it`,
    );
    let output = '';
    for (const machine of machines) {
      for (const command of block.commands) {
        console.log(`  ${machine.ip}# ${command}`);
        output = await machine.sh(command);
      }
    }
    return output;
  }

  /**
   * Runs `rrmq` with the URLs of all nodes and the admin token.
   * @param {string} words
   */
  rrmq(words, machine = this.machines[0]) {
    const urls = this.machines.map(({ ip }) => `${this.scheme}://${ip}:7001`).join(',');
    const ca = this.scheme === 'https' ? '--ca /etc/credstore/rrmq.tls-ca' : '';
    return machine.sh(
      `rrmq --url ${urls} ${ca} --token-file /etc/credstore/rrmq.admin-token ${words}`,
    );
  }

  /**
   * Sends a request to one node from the operator's computer.
   * @param {Machine} machine
   * @param {string} path
   */
  curl(machine, path, flags = '--fail') {
    const ca = this.scheme === 'https' ? '--cacert credstore/rrmq.tls-ca' : '';
    const url = `${this.scheme}://${machine.ip}:7001${path}`;
    return this.computer.sh(`curl -sS --max-time 10 ${ca} ${flags} '${url}'`);
  }

  async caughtUp() {
    for (const machine of this.machines) {
      await until(`${machine.ip} catches up`, () => this.curl(machine, '/readyz?for=rollout'));
      await until(`${machine.ip} is active`, () => machine.sh('systemctl is-active rrmq'));
    }
  }

  leader() {
    return until('a leader is elected', async () => {
      for (const machine of this.machines) {
        if ((await this.curl(machine, '/status')).includes('"Leader"')) return machine;
      }
      return false;
    });
  }

  async publish(machine = this.machines[0]) {
    const messages = Array.from({ length: BATCH }, (_, at) => `m${this.published.length + at}`);
    await this.rrmq(`publish orders ${messages.join(' ')}`, machine);
    this.published.push(...messages);
  }

  /**
   * Publishes from a machine other than `away` until `work` finishes. Rejects if any publish fails.
   * @param {Machine} away
   * @param {() => Promise<void>} work
   */
  async publishWithout(away, work) {
    const from = this.machines.find((machine) => machine !== away);
    const state = { isDone: false };
    const load = async () => {
      for (let batch = 0; batch < BATCHES_MAX && !state.isDone; batch++) await this.publish(from);
    };
    const ends = await Promise.allSettled([load(), work().finally(() => (state.isDone = true))]);
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  }

  /** Returns the PID of each node. */
  pids() {
    return Promise.all(this.machines.map((machine) => property(machine, 'MainPID')));
  }
}

/**
 * Returns a property of the node's systemd unit.
 * @param {Machine} machine
 * @param {string} name
 */
export const property = (machine, name) => machine.sh(`systemctl show --value -p ${name} rrmq`);
