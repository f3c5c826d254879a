import { type Command, decodeCommand } from '../../src/commands/command.ts';
import type { PlainCommand } from '../../src/commands/plain-commands.ts';
import type { DecodedSettlement, Settlement } from '../../src/commands/settlement.ts';
import { PRIORITY_DEFAULT } from '../../src/limits.ts';
import { type IncomingMessage, decodedOf } from '../../src/message/incoming-message.ts';
import type { DecodedMessage, NewMessage } from '../../src/message/message.ts';

/**
 * Decodes a command into the form that `encodeCommand` accepts, omitting defaults. Returns `undefined` if the command
 * is malformed.
 */
export function commandOf(bytes: Buffer): Command | undefined {
  const decoded = decodeCommand(bytes);
  switch (decoded?.kind) {
    case 'once': {
      const { bytes: inner, ...once } = decoded;
      return { ...once, command: commandOf(inner) as PlainCommand };
    }
    case 'publish': {
      const { kind, topic, producer, messages, predecessor, skipsDead, trustsWindow } = decoded;
      return {
        kind,
        topic,
        producer,
        messages: messages.map(asMessage),
        ...present({ predecessor, skipsDead, trustsWindow }),
      };
    }
    case 'put-schedule':
      return { ...decoded, message: asMessage(decoded.message) };
    case 'publish-flow':
      return { ...decoded, steps: decoded.steps.map(withMessage) };
    case 'publish-flow-batch':
      return {
        ...decoded,
        flows: decoded.flows.map((flow) => flow && { ...flow, steps: flow.steps.map(withMessage) }),
      };
    case 'add-children':
      return { ...decoded, messages: decoded.messages.map((each) => asMessage(decodedOf(each))) };
    case 'record-steps':
      return {
        ...decoded,
        steps: decoded.steps.map(({ child, ...step }) =>
          child ? { ...step, child: withMessage(child) } : step,
        ),
      };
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

const withMessage = <Item extends { readonly message: IncomingMessage }>(item: Item) => ({
  ...item,
  message: asMessage(decodedOf(item.message)),
});

function asSettlement({ action, token: words, progress, ...rest }: DecodedSettlement): Settlement {
  const token = Buffer.from(Int32Array.from(words).buffer);
  const options = present({ ...rest, publish: rest.publish?.map(withMessage) });
  if (action === 'cost') return { action, token, ...options, cost: rest.cost ?? {} };
  if (action !== 'progress') return { action, token, ...options };
  return { action, token, ...options, progress: progress ?? '' };
}

type Present<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** Returns a copy without the fields that are `undefined`. */
function present<Fields extends object>(fields: Fields): Present<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Present<Fields>;
}
