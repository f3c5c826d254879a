import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { freePorts } from '@rrmq/test-support/free-ports';
import { until } from '@rrmq/test-support/until';
import type { CachedDisk } from './cached-disk.ts';
import { type GuestImage, NO_SYNC_LIBRARY } from './guest-image.ts';

/** The longest step takes under a minute on an idle machine, but QEMU has a low priority. */
export const STEP_MS_MAX = 600_000;

/** A request to a port that the guest has not opened yet can hang in QEMU's network. */
const PROBE_MS_MAX = 5000;

const KERNEL_ARGUMENTS = [
  'console=ttyS0 quiet panic=-1',
  // These checks are slow or unreliable under emulation.
  'mitigations=off cryptomgr.notests no_timer_check tsc=reliable nowatchdog',
];

/** The data directory as a power cut left it, before the server's recovery. */
export interface FoundData {
  /** The size of each file in bytes, by name. */
  readonly files: ReadonlyMap<string, number>;
  /** The number of the state file's newest transaction, or 0 on a new disk. */
  readonly transaction: number;
  /** The size of the incomplete write that the server found at the end of its log. */
  readonly tornBytes: number;
}

/** An emulated machine that runs a single server. Disposing of it cuts its power. */
export class Guest implements AsyncDisposable {
  readonly url: string;
  readonly #disk: CachedDisk;
  readonly #qemu: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<void>;
  #hasExited = false;
  #output = '';

  private constructor(image: GuestImage, disk: CachedDisk, port: number, syncs: boolean) {
    this.url = `http://127.0.0.1:${port}`;
    this.#disk = disk;
    const kernelArguments = [...KERNEL_ARGUMENTS, ...(syncs ? [] : [`preload=${NO_SYNC_LIBRARY}`])];
    const qemu = [
      ['qemu-system-x86_64', '-nodefaults', '-no-reboot', '-display', 'none', '-serial', 'stdio'],
      ['-accel', 'tcg', '-cpu', 'Nehalem', '-m', '1536'],
      ['-kernel', image.kernel, '-initrd', image.initramfs, '-append', kernelArguments.join(' ')],
      ['-drive', `file=nbd+unix:///?socket=${disk.socketPath},format=raw,if=virtio`],
      // With `restrict`, the guest can reach neither this machine nor any other.
      ['-netdev', `user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:${port}-10.0.2.15:7001`],
      ['-device', 'virtio-net-pci,netdev=net,romfile='],
    ];
    // The kernel kills QEMU if the test's process ends, even by SIGKILL.
    this.#qemu = spawn('setpriv', ['--pdeathsig', 'KILL', 'nice', ...qemu.flat()]);
    for (const stream of [this.#qemu.stdout, this.#qemu.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
    for (const emitter of [this.#qemu, this.#qemu.stdin])
      emitter.on('error', (error: Error) => (this.#output += error.message));
    this.#closed = new Promise((resolve) => {
      this.#qemu.once('close', () => {
        this.#hasExited = true;
        resolve();
      });
    });
  }

  /** Boots a guest, and resolves when its server is ready. */
  static async boot(image: GuestImage, disk: CachedDisk, { syncs = true } = {}): Promise<Guest> {
    const [port = 0] = await freePorts(1);
    const guest = new Guest(image, disk, port, syncs);
    try {
      await guest.until('the server is ready', () => guest.#isReady());
      return guest;
    } catch (error) {
      await guest.cutPower();
      throw error;
    }
  }

  get found(): FoundData {
    const files = [...this.#output.matchAll(/guest: file (\S+) (\d+)/g)];
    const transactions = [...this.#output.matchAll(/guest: transaction (\d+)/g)];
    return {
      files: new Map(files.map(([, name = '', bytes]) => [name, Number(bytes)])),
      transaction: Math.max(0, ...transactions.map(([, number]) => Number(number))),
      tornBytes: Number(/tornBytes=(\d+)/.exec(this.#output)?.[1]),
    };
  }

  /** Waits for a condition. Rejects with the console's output after a timeout or a crash. */
  async until(what: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
    const describe = (): string => `${what}. The guest printed:\n${this.#output}`;
    const look = async (): Promise<boolean> => {
      if (this.#hasExited) throw new Error(`QEMU exited before ${describe()}`);
      return isMet();
    };
    await until(describe, look, STEP_MS_MAX);
  }

  /** Makes the guest's kernel write everything to the disk. Call this at most once. */
  async sync(): Promise<void> {
    this.#qemu.stdin.write('\n');
    await this.until('the sync has ended', () => this.#output.includes('guest: synced'));
  }

  async cutPower(): Promise<void> {
    this.#qemu.kill('SIGKILL');
    await this.#closed;
    this.#disk.losePower();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cutPower();
  }

  async #isReady(): Promise<boolean> {
    // Probes would slow the boot down, so they start when the server listens.
    if (!this.#output.includes('Listening on')) return false;
    const signal = AbortSignal.timeout(PROBE_MS_MAX);
    const response = await fetch(`${this.url}/readyz`, { signal }).catch(() => undefined);
    await response?.body?.cancel();
    return response?.ok === true;
  }
}
