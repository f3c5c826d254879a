// Runs in the caller's thread. The SDK's side of this link is `packages/client/src/consuming/running/embedded-link.ts`.
import type { Activity, ClientQuery } from './protocol.ts';

const QUEUES = Symbol.for('rrmq.embedded-queues.v1');

type AfterJump = (ms: number) => void;

interface Participant {
  inspect(hangMs: number): Activity;
  prepareJump?(keepsLeases: boolean): Promise<AfterJump>;
}

const shared = globalThis as { [QUEUES]?: Map<string, Set<Participant>> };

/** The SDK clients and consumers in this thread that use one embedded queue. */
export class LocalClients {
  readonly #participants = new Set<Participant>();
  #afterJump: readonly AfterJump[] = [];
  #url = '';

  /** Lets the clients of `url` register. */
  open(url: string): void {
    this.#url = url;
    (shared[QUEUES] ??= new Map()).set(url, this.#participants);
  }

  close(): void {
    // A newer queue may have taken over the port.
    if (shared[QUEUES]?.get(this.#url) === this.#participants) shared[QUEUES].delete(this.#url);
  }

  async respond(query: ClientQuery): Promise<Activity[]> {
    const all = [...this.#participants];
    if (query.kind === 'inspect') return all.map((each) => each.inspect(query.hangMs));
    if (query.kind === 'jumped') for (const notify of this.#afterJump) notify(query.ms);
    else
      this.#afterJump = await Promise.all(
        all.flatMap((each) => each.prepareJump?.(query.keepsLeases) ?? []),
      );
    return [];
  }
}
