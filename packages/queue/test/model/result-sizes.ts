import { has } from '@rrmq/contract/features';
import { bufferOf } from '../../src/bytes/byte-writer.ts';
import type { Command } from '../../src/commands/command.ts';

const MIB = 2 ** 20;

/** Returns whether a command has a result that is too large for the cluster version. */
export function hasOversizedResult(version: number, command: Command): boolean {
  let items: readonly object[] = [];
  if (command.kind === 'record-steps') items = command.steps;
  if (command.kind === 'settle' || command.kind === 'receive') items = command.settle ?? [];
  return items.some(({ result = '' }: { result?: Parameters<typeof bufferOf>[0] }) => {
    const stored = bufferOf(result);
    if (!has(version, 'bodySizedResults')) return stored.length > MIB;
    // A result with types starts with a tag, and has a separator after them.
    const isTyped = /[#$]/.test(stored.toString('latin1', 0, 1));
    return isTyped ? stored.length - 2 > 11_250_000 : stored.length > 8 * MIB;
  });
}
