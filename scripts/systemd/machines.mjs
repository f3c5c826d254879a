/** Machines that boot their own systemd under systemd-nspawn, on a network that leads nowhere else. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { run } from './image.mjs';

/** Installing the package is the longest command, and boots and the watchdog the longest waits; all on a busy host. */
const WAIT_MS_MAX = 180_000;

/** systemd-nspawn ends with this code when its machine asks for a reboot. */
const REBOOT_EXIT_CODE = 133;

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin';

/**
 * Enters a control group and boots there. The machine is shown version 2 of control groups only, whatever the host has,
 * and what systemd-nspawn keeps in /run goes with it.
 */
const BOOT = `echo $$ > "$1/cgroup.procs" && mount --bind "$2" /sys/fs/cgroup &&
  mkdir -p /run/systemd && mount -t tmpfs tmpfs /run/systemd && shift 2 && exec systemd-nspawn "$@"`;

/** Where version 2 of control groups is mounted, if it is. */
export const cgroups = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];

/**
 * Waits until `attempt` neither throws nor gives `false`.
 * @template T
 * @param {string} what
 * @param {() => Promise<T | false> | T | false} attempt
 * @returns {Promise<T>}
 */
export async function until(what, attempt) {
  const endMs = performance.now() + WAIT_MS_MAX;
  /** @type {unknown} */
  let cause;
  while (performance.now() < endMs) {
    try {
      const result = await attempt();
      if (result !== false) return result;
    } catch (error) {
      cause = error;
    }
    await delay(300);
  }
  throw new Error(`waited in vain: ${what}`, { cause });
}

/** @param {string} cgroup */
function removeCgroup(cgroup) {
  for (const entry of readdirSync(cgroup, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(cgroup, entry.name));
  }
  rmdirSync(cgroup);
}

/** A bridge in a namespace of its own, and the machines on it. */
export class Network {
  name = `rrmq-systemd-${process.pid}`;
  /** @type {Machine[]} */
  machines = [];
  #folder;
  #image;

  /**
   * @param {string} folder gets the root file systems and consoles
   * @param {string} image
   */
  constructor(folder, image) {
    this.#folder = folder;
    this.#image = image;
    run('ip', 'netns', 'add', this.name);
    run('ip', '-n', this.name, 'link', 'add', 'hub', 'up', 'type', 'bridge');
  }

  /**
   * A machine at 10.0.0.<number>, not booted yet.
   * @param {number} number
   */
  add(number) {
    const machine = new Machine(`${this.name}-${number}`, `10.0.0.${number}`, this.#folder);
    run('cp', '-a', this.#image, machine.root);
    run('ip', 'netns', 'add', machine.name);
    this.machines.push(machine);
    run('ip', '-n', machine.name, 'link', 'set', 'lo', 'up');
    const peer = ['peer', 'name', 'eth0', 'netns', machine.name];
    const link = ['link', 'add', `to${number}`, 'up', 'master', 'hub', 'type', 'veth', ...peer];
    run('ip', '-n', this.name, ...link);
    const settings = `[Match]\nName=eth0\n[Network]\nAddress=${machine.ip}/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n`;
    writeFileSync(join(machine.root, 'etc/systemd/network/eth0.network'), settings);
    writeFileSync(join(machine.root, 'etc/hostname'), `machine-${number}\n`);
    return machine;
  }

  async remove() {
    for (const machine of this.machines) {
      await machine.cutPower();
      run('ip', 'netns', 'delete', machine.name);
    }
    run('ip', 'netns', 'delete', this.name);
  }
}

export class Machine {
  /** @type {Promise<unknown[]> | undefined} Settles when systemd-nspawn has ended; `undefined` while it is off. */
  #ended;
  #cgroup;

  /**
   * @param {string} name
   * @param {string} ip
   * @param {string} folder
   */
  constructor(name, ip, folder) {
    this.name = name;
    this.ip = ip;
    this.root = join(folder, ip);
    this.#cgroup = join(cgroups ?? '', name);
  }

  /** The machine's systemd, as the host numbers it. */
  get initPid() {
    const processes = readFileSync(join(this.#cgroup, 'payload/init.scope/cgroup.procs'), 'utf8');
    const pid = Number(processes.split('\n')[0]);
    if (pid > 0) return pid;
    throw new Error(`${this.ip} has no systemd`);
  }

  async boot() {
    // The namespace outlives a boot, and a real machine begins without an address.
    run('ip', '-n', this.name, 'address', 'flush', 'eth0');
    run('ip', '-n', this.name, 'link', 'set', 'eth0', 'down');
    mkdirSync(this.#cgroup);
    const flags = ['--boot', '--keep-unit', '--register=no', '--link-journal=no', '--console=pipe'];
    flags.push(`--directory=${this.root}`, `--machine=${this.name}`, '--resolv-conf=off');
    flags.push(`--network-namespace-path=/run/netns/${this.name}`, '--capability=CAP_NET_ADMIN');
    const output = openSync(`${this.root}.console`, 'a');
    const shell = ['sh', '-c', BOOT, 'sh', this.#cgroup, cgroups ?? '', ...flags];
    const child = spawn('unshare', ['--mount', ...shell], { stdio: ['ignore', output, output] });
    this.#ended = once(child, 'exit');
    await until(`${this.ip} boots`, () =>
      this.sh('systemctl is-active ssh systemd-networkd && networkctl list eth0 | grep routable'),
    );
  }

  /** Shuts down as `reboot` does, and stays off until `boot`. */
  async shutDown() {
    // The shell may be ended before it has answered.
    await this.sh('systemctl reboot').catch(() => '');
    const late = delay(WAIT_MS_MAX, ['nothing'], { ref: false });
    const [code] = (await Promise.race([this.#ended, late])) ?? [];
    if (code !== REBOOT_EXIT_CODE) throw new Error(`${this.ip} ended with ${String(code)}`);
    await this.cutPower();
  }

  /** Kills all its processes at once. What they have written stays, synced or not: the kernel is the host's. */
  async cutPower() {
    if (this.#ended === undefined) return;
    writeFileSync(join(this.#cgroup, 'cgroup.kill'), '1');
    await this.#ended;
    this.#ended = undefined;
    await until(`${this.ip} is off`, () => removeCgroup(this.#cgroup));
  }

  /**
   * Runs a command as root in the home directory, and gives its output. Rejects when it fails.
   * @param {string} command
   */
  async sh(command) {
    const init = String(this.initPid);
    const enter = ['--target', init, '--mount', '--uts', '--ipc', '--net', '--pid', '--cgroup'];
    const shell = ['bash', '-o', 'pipefail', '-ec', `export HOME=~; cd; ${command}`];
    const options = { env: { PATH }, timeout: WAIT_MS_MAX, maxBuffer: 2 ** 26 };
    const running = promisify(execFile)('nsenter', [...enter, ...shell], options);
    running.child.stdin?.end();
    return (await running).stdout.trim();
  }
}
