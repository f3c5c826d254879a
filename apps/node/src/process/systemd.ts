import { spawn } from 'node:child_process';
import type { Logger } from 'pino';

/**
 * Shell script that passes each input line to `systemd-notify`, because Node.js has no Unix datagram sockets (see `man
 * 3 sd_notify`). A long-lived shell avoids forking the node's process for each notification. Forking is slow when the
 * node uses gigabytes of memory. The script exits when its input closes or `systemd-notify` cannot be run. A
 * notification that fails because systemd is busy does not stop the script.
 */
const NOTIFY_SCRIPT = `trap '' TERM INT HUP; while read -r state; do systemd-notify "$state"; [ $? -lt 126 ] || exit; done`;

/** How much more time each notification requests for a long startup. */
const EXTENSION_MS = 60_000;

/** Reports the node's status to systemd. Does nothing when not running under systemd. */
export class Systemd {
  readonly #logger: Logger;
  #send: ((state: string) => void) | undefined;
  #isStarted = false;
  #hasWaited = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /**
   * Reports that the node is waiting for its peers. Startup counts as complete, because the wait has no limit and would
   * otherwise hold up the boot.
   */
  waiting(status: string): void {
    this.#start();
    this.#hasWaited = true;
    this.#notify(`STATUS=${status.replaceAll(/\s+/g, ' ')}`);
  }

  /** Keeps the startup from timing out until the result is disposed of. */
  extendStartup(status: string): Disposable {
    const extend = (): void => this.#notify(`EXTEND_TIMEOUT_USEC=${EXTENSION_MS * 1000}`);
    this.#hasWaited = true;
    this.#notify(`STATUS=${status}`);
    extend();
    const timer = setInterval(extend, EXTENSION_MS / 6).unref();
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  /** Reports that the node is listening. */
  ready(): void {
    this.#start();
    if (this.#hasWaited) this.#notify('STATUS=Running as a member of the cluster');
  }

  stopping(): void {
    this.#notify('STOPPING=1');
  }

  /**
   * Reports that startup is complete and starts the watchdog pings. The pings are sent from the event loop, so they
   * stop if the node hangs.
   */
  #start({ WATCHDOG_USEC, WATCHDOG_PID } = process.env): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    this.#notify('READY=1');
    const limitMs = Number(WATCHDOG_USEC) / 1_000;
    const isForThisProcess = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === process.pid;
    if (limitMs > 0 && isForThisProcess)
      setInterval(() => this.#notify('WATCHDOG=1'), limitMs / 3).unref();
  }

  #notify(state: string, { NOTIFY_SOCKET = '' } = process.env): void {
    if (NOTIFY_SOCKET === '') return;
    this.#send ??= this.#startNotifier();
    this.#send(state);
  }

  #startNotifier(): (state: string) => void {
    const notifier = spawn('sh', ['-c', NOTIFY_SCRIPT], { stdio: ['pipe', 'ignore', 'inherit'] });
    const failed = (): void => {
      const text =
        'Cannot send status notifications to systemd. Check that systemd-notify is on the PATH.';
      this.#logger.warn({ event: 'notify-failed' }, text);
    };
    notifier.once('error', failed).once('exit', failed).unref();
    notifier.stdin.on('error', () => undefined);
    return (state) => void notifier.stdin.write(`${state}\n`);
  }
}
