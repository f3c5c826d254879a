import type { NodeEvent, NodeId } from '@rrmq/raft';

/** Tracks which peers have rejected this node since it was last connected to them, and why. */
export class PeerRefusals {
  /** In order of arrival. */
  readonly #reasons = new Map<NodeId, string>();

  get latest(): string | undefined {
    return [...this.#reasons.values()].at(-1);
  }

  observe(event: NodeEvent): void {
    if (event.kind === 'refused-by-peer') {
      const { code, text } = event.refusal;
      this.#reasons.delete(event.peer);
      this.#reasons.set(event.peer, `node ${event.peer} rejected this node (${code}: ${text})`);
    } else if (event.kind === 'stream-opened') {
      this.#reasons.delete(event.peer);
    } else if (event.kind === 'configuration-changed') {
      const members = new Set(event.configuration.members.map(({ id }) => id));
      for (const peer of this.#reasons.keys()) if (!members.has(peer)) this.#reasons.delete(peer);
    }
  }
}
