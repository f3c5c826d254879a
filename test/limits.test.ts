import { describe, expect, it } from '@jest/globals';
import * as contract from '../packages/contract/src/schemas/limits.ts';
import * as queue from '../packages/queue/src/limits.ts';
import { TOKEN_BYTES } from '../packages/queue/src/message/lease-token.ts';

describe('The public limits', () => {
  it('match the limits of the queue that have the same name', () => {
    const ours = new Map<string, unknown>(Object.entries(contract));
    // The queue keeps the former value under this name, because frozen versions depend on it.
    ours.delete('LARGE_RESULT_BYTES_MAX');
    const both = Object.entries(queue).filter(([name]) => ours.has(name));
    expect(both.length).toBeGreaterThanOrEqual(38);
    expect(both.map(([name]) => [name, ours.get(name)])).toEqual(both);
  });

  it('match the limits of the queue that have a different name', () => {
    expect(contract.MESSAGES_PER_CALL_MAX).toBe(queue.MESSAGES_PER_COMMAND_MAX);
    expect(contract.LARGE_RESULT_BYTES_MAX).toBe(queue.BODY_SIZED_RESULT_BYTES_MAX);
    expect(contract.FAILURE_REASON_BYTES_MAX).toBe(queue.STACK_BYTES_MAX);
    expect(contract.TOKEN_LENGTH).toBe(Math.ceil((TOKEN_BYTES * 8) / 6));
    expect(contract.PRODUCER_ID_LENGTH_MAX).toBeLessThanOrEqual(queue.PRODUCER_ID_BYTES_MAX);
  });
});
