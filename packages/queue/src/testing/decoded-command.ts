import { type Command, type DecodedCommand, decodeCommand } from '../commands/command.ts';
import type { DecodedPlainCommand, PlainCommand } from '../commands/plain-commands.ts';
import type { DecodedSettlement, Settlement } from '../commands/settle.ts';
import { PRIORITY_DEFAULT } from '../limits.ts';
import type { DecodedMessage, NewMessage } from '../message/message.ts';

/** The command that bytes say, without what is there by default; `undefined` when they are malformed. */
export function commandOf(bytes: Buffer): Command | undefined {
  const decoded = decodeCommand(bytes);
  return decoded === undefined ? undefined : asCommand(decoded);
}

function asCommand(decoded: DecodedCommand): Command {
  switch (decoded.kind) {
    case 'once':
      return { kind: 'once', key: decoded.key, command: asPlain(decoded.command) };
    case 'compare-states':
    case 'create-token':
    case 'delete-token':
    case 'require-tokens':
    case 'restore-begin':
    case 'restore-chunk':
    case 'restore-end':
      return decoded;
    default:
      return asPlain(decoded);
  }
}

function asPlain(decoded: DecodedPlainCommand): PlainCommand {
  switch (decoded.kind) {
    case 'publish': {
      const { kind, topic, producer, messages } = decoded;
      return { kind, topic, producer, messages: messages.map(asMessage) };
    }
    case 'receive':
    case 'settle':
      return { ...decoded, settle: decoded.settle.map(asSettlement) };
    default:
      return decoded;
  }
}

function asMessage({ contentType, body, ...options }: DecodedMessage): NewMessage {
  const priority = options.priority === PRIORITY_DEFAULT ? undefined : options.priority;
  const attributes = options.attributes.length === 0 ? undefined : options.attributes;
  return { contentType, body, ...present({ ...options, priority, attributes }) };
}

function asSettlement(decoded: DecodedSettlement): Settlement {
  const { action, delayMs, reason, leaseMs, part } = decoded;
  const token = { token: Buffer.from(Int32Array.from(decoded.token).buffer), ...present({ part }) };
  switch (action) {
    case 'ack':
    case 'release':
      return { action, ...token };
    case 'nack':
      return { action, ...token, ...present({ delayMs, reason }) };
    case 'reject':
      return { action, ...token, ...present({ reason }) };
    case 'extend':
      return { action, ...token, ...present({ leaseMs }) };
    default:
      return action satisfies never;
  }
}

type Present<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** Without the fields that are undefined. */
function present<Fields extends object>(fields: Fields): Present<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Present<Fields>;
}
