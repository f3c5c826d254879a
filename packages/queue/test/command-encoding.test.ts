import { describe, expect, it } from '@jest/globals';
import { type Command, encodeCommand } from '@rrmq/queue';
import { bufferOf } from '@rrmq/queue/internal';
import { commandOf } from '@rrmq/queue/testing';
import * as fc from 'fast-check';
import { anyCommand } from './support/any-command.ts';
import { damaged } from './support/damage.ts';
import { bytesOf, goldenCommands } from './support/golden-commands.ts';

/** String bodies are decoded as bytes. */
function withBytes(command: Command): Command {
  if (command.kind !== 'publish') return command;
  const messages = command.messages.map((each) => ({ ...each, body: bufferOf(each.body) }));
  return { ...command, messages };
}

/** Checks that the bytes are either rejected or are the canonical encoding of a command. */
function isReadWell(bytes: Buffer): boolean {
  const command = commandOf(bytes);
  return command === undefined || encodeCommand(command).equals(bytes);
}

describe('command encoding', () => {
  it.each(goldenCommands)('version 1 of %s is unchanged', (_, hex, command) => {
    expect(encodeCommand(command).toString('hex')).toBe(bytesOf(hex).toString('hex'));
    expect(commandOf(bytesOf(hex))).toEqual(withBytes(command));
  });

  it('round-trips any command', () => {
    fc.assert(
      fc.property(anyCommand, (command) => {
        expect(commandOf(encodeCommand(command))).toEqual(command);
      }),
      { numRuns: 1000 },
    );
  });

  it('omits default values', () => {
    const message = { contentType: 'a', body: 'b' };
    const bytes = (more: object) =>
      encodeCommand({
        kind: 'publish',
        topic: 't',
        producer: undefined,
        messages: [{ ...message, ...more }],
      });
    expect(bytes({ priority: 4, attributes: [] })).toEqual(bytes({}));
  });

  it('rejects a truncated command and trailing bytes', () => {
    fc.assert(
      fc.property(anyCommand, fc.nat(), (command, cut) => {
        const bytes = encodeCommand(command);
        expect(commandOf(bytes.subarray(0, cut % bytes.length))).toBeUndefined();
        expect(commandOf(Buffer.concat([bytes, Buffer.alloc(1)]))).toBeUndefined();
      }),
    );
  });

  it.each(goldenCommands)(
    'every corruption of %s is rejected or decodes to a different command',
    (_, hex) => {
      const misread = [...damaged(bytesOf(hex))].filter((bytes) => !isReadWell(bytes));
      expect(misread.map((bytes) => bytes.toString('hex'))).toEqual([]);
    },
  );

  it('any corruption of any command is rejected or decodes to a different command', () => {
    fc.assert(
      fc.property(anyCommand, fc.nat(), fc.nat({ max: 255 }), (command, offset, value) => {
        const bytes = encodeCommand(command);
        bytes[offset % bytes.length] = value;
        expect(isReadWell(bytes)).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });

  it('arbitrary bytes are rejected or are the canonical encoding of a command', () => {
    const headed = fc
      .tuple(fc.nat({ max: 16 }), fc.nat({ max: 3 }), fc.uint8Array({ maxLength: 80 }))
      .map(([kind, flags, rest]) => [1, kind, flags, 0, 1, 0, 0, 0, 0x74, ...rest]);
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 64 }), headed), (bytes) => {
        expect(isReadWell(Buffer.from(bytes))).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });
});
