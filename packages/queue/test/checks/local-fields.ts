import type { QueueResult } from '../../src/results/result.ts';

/** Returns the part of a result that every node, every repeated request and the reference model must agree on. */
export function withoutLocalFields(result: QueueResult): QueueResult {
  if (!result.ok) return result;
  switch (result.kind) {
    case 'published': {
      const { advances: _, ...shared } = result;
      return shared;
    }
    // The getters keep the messages unread until a test asks for them, as on a follower.
    case 'popped': {
      const { ok, kind, topicNumber } = result;
      return {
        ok,
        kind,
        topicNumber,
        get message() {
          return result.message;
        },
      };
    }
    case 'received': {
      const { ok, kind, topicNumber, settled, retains } = result;
      return {
        ok,
        kind,
        topicNumber,
        settled,
        ...(retains && { retains }),
        get deliveries() {
          return result.deliveries.map(({ readyAt: _readyAt, ...shared }) => shared);
        },
      };
    }
    default:
      return result;
  }
}
