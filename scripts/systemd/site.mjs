/** Three machines and the reader's computer: what a person does with them, and what the checks ask of them. */
import assert from 'node:assert/strict';
import { until } from './machines.mjs';
import { readBlocks } from './page.mjs';

/** @import { Machine } from './machines.mjs' */

/** Messages in one call of `rrmq publish`. */
const BATCH = 50;

/** Calls while one machine reboots; a reboot is over long before. */
const BATCHES_MAX = 200;

export class Site {
  /** Blocks of the page that have not been run. */
  blocks = readBlocks();
  /** @type {string[]} Messages whose publish was acknowledged. */
  published = [];
  /** @type {'http' | 'https'} */
  scheme = 'http';

  /**
   * @param {Machine} computer
   * @param {readonly [Machine, Machine, Machine]} machines
   */
  constructor(computer, machines) {
    this.computer = computer;
    this.machines = machines;
  }

  /**
   * Runs the next block of a section, line by line and machine by machine. Gives the output of its last command.
   * @param {string} section
   */
  async follow(section) {
    const block = this.blocks.find((each) => each.section === section);
    assert(block !== undefined, `the page has one more block under "${section}"`);
    this.blocks = this.blocks.filter((each) => each !== block);
    const machines = new Map([
      ['on your computer', [this.computer]],
      ['on each machine', [...this.machines]],
      ['on one machine', [this.machines[0]]],
    ]).get(block.where);
    assert(machines !== undefined, `a block under "${section}" says where it is run`);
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
   * Runs `rrmq` for the whole cluster.
   * @param {string} words
   */
  rrmq(words, machine = this.machines[0]) {
    const urls = this.machines.map(({ ip }) => `${this.scheme}://${ip}:7001`).join(',');
    const ca = this.scheme === 'https' ? '--ca /etc/credstore/rrmq.tls-ca' : '';
    return machine.sh(`rrmq --url ${urls} ${ca} ${words}`);
  }

  /**
   * Calls one node from the computer.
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
    return until('a node leads', async () => {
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
   * Publishes from another machine for as long as `work` takes. No call may fail.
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

  /** The process of each node. */
  pids() {
    return Promise.all(this.machines.map((machine) => property(machine, 'MainPID')));
  }
}

/**
 * What systemd knows of the node's unit.
 * @param {Machine} machine
 * @param {string} name
 */
export const property = (machine, name) => machine.sh(`systemctl show --value -p ${name} rrmq`);
