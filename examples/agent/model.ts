// Scripted stand-ins for a language model and its tool, so that the example needs no API key.
import { setTimeout as delay } from 'node:timers/promises';

const TOKEN_MS = 80;

export interface Message {
  readonly role: 'user' | 'assistant' | 'tool';
  readonly text: string;
  /** The tool that the assistant wants to call. */
  readonly tool?: keyof typeof tools;
}

export const tools = {
  /** Returns about 150 KB of CSV. */
  exportOrders: (): string =>
    Array.from(
      { length: 5000 },
      (_, i) => `order-${i},customer-${i % 97},${i % 40 === 0 ? 'late' : 'shipped'}`,
    ).join('\n'),
};

function chooseReply(history: readonly Message[]): Omit<Message, 'role'> {
  const { role, text = '' } = history.at(-1) ?? {};
  if (role === 'tool') {
    const orders = text.match(/^order-.*/gm);
    if (orders === null) return { text: 'I cannot answer that without the export.' };
    const late = orders.filter((order) => order.endsWith('late'));
    return {
      text: `I have read all ${orders.length} orders, and ${late.length} of them are late.`,
    };
  }
  if (/order/i.test(text)) return { text: 'I need to export the orders.', tool: 'exportOrders' };
  const count = history.filter((message) => message.role === 'user').length;
  return {
    text: `Message ${count} was “${text}”. I only follow a script, but you can reload this page or kill my worker while I write. Ask about orders to see a tool call.`,
  };
}

/** Streams the next reply to `onToken`, and then returns all of it. */
export async function askModel(
  history: readonly Message[],
  onToken: (token: string) => void,
  signal: AbortSignal,
): Promise<Message> {
  const reply = chooseReply(history);
  for (const token of reply.text.split(/(?= )/)) onToken(await delay(TOKEN_MS, token, { signal }));
  return { role: 'assistant', ...reply };
}
