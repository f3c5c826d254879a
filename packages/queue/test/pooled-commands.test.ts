import { describe, expect, it } from '@jest/globals';
import { BytePiece } from '../src/bytes/byte-writer.ts';
import { plainMessage } from '../src/message/incoming-message.ts';
import { RecentMessages } from '../src/state/messages/recent-messages.ts';

describe('a new message whose body shares a buffer pool with its command', () => {
  it.each([
    ['before', 0],
    ['inside', 12],
    ['at the end of', 20],
    ['directly after', 24],
    ['across the end of', 22],
  ])('keeps a body that lies %s the command', (_, offset) => {
    const pool = Buffer.from('abcdefghijklmnopqrstuvwxyz0123456789');
    const body = pool.subarray(offset, offset + 4);
    const message = plainMessage('text/plain', new BytePiece(body, 0, body.length));
    const lifetime = { publishedAt: 0, expiresAt: undefined };
    const origin = { index: 1, command: pool.subarray(8, 24) };
    expect(new RecentMessages().add(1, { message, lifetime }, origin).body()).toEqual(body);
  });
});
