// An ordinary AI SDK agent, which knows nothing about RRMQ. Its tools only pretend to use a shop's database.
import { openai } from '@ai-sdk/openai';
import { ToolLoopAgent, tool } from 'ai';
import * as z from 'zod';

export const agent = new ToolLoopAgent({
  model: openai(process.env['OPENAI_MODEL'] ?? 'gpt-5-mini'),
  instructions: 'You work for an online shop. Offer a refund for each order that is late.',
  tools: {
    listOrders: tool({
      description: 'Lists the orders, with their totals in euros.',
      inputSchema: z.object({}),
      execute: () => [
        { order: 41, total: 80, status: 'shipped' },
        { order: 42, total: 25, status: 'late' },
      ],
    }),
    refund: tool({
      description: 'Refunds an amount in euros for an order.',
      inputSchema: z.object({ order: z.number(), amount: z.number() }),
      execute: ({ order, amount }) => `Refunded ${amount} euros for order ${order}.`,
    }),
  },
  toolApproval: { refund: 'user-approval' },
});
