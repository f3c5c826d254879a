// The scripted model of the combined workload. It calls `index`, then `send`, and answers with both results.
import { type ModelRequest, type Reply, listToolResults } from '../../../support/mock-openai.ts';

const TOOLS = ['index', 'send'];

export class Model {
  /** The reports whose last call gets status 400. */
  readonly refused = new Set<string>();
  /** The replies that the later requests of each report have quoted. A recorded reply never changes. */
  readonly quoted = new Map<string, Set<string>>();

  respond(request: ModelRequest, count: number): Reply {
    const label = String(request.messages?.find(({ role }) => role === 'user')?.content);
    const isFirst = !this.quoted.has(label);
    const replies = JSON.stringify(request.messages).match(/reply-\d+/g) ?? [];
    this.quoted.set(label, new Set([...(this.quoted.get(label) ?? []), ...replies]));
    if (isFirst) return { status: 429, headers: { 'Retry-After-Ms': '300' } };

    const results = listToolResults(request);
    const name = TOOLS[results.length];
    if (name !== undefined)
      return { calls: [{ name, id: `call-${name}`, input: { reply: `reply-${count}` } }] };
    return this.refused.has(label) ? { status: 400 } : { tokens: [results.join(' | ')] };
  }
}
