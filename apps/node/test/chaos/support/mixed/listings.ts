import type { PeekedBody, TopicBody } from '@rrmq/contract/internal';
import type { Api, Request } from './api.ts';
import { PREVIEW_BYTES } from './inspecting.ts';

export interface TopicView {
  readonly topic: TopicBody;
  readonly messages: readonly PeekedBody[];
}

export async function listMessages(
  api: Api,
  topic: string,
  state: string,
  from: Request = {},
): Promise<PeekedBody[]> {
  const messages: PeekedBody[] = [];
  const query = { ...from.query, state, limit: 200, preview: PREVIEW_BYTES };
  let page = {};
  for (;;) {
    const request: Request = { ...from, params: { topic }, query: { ...query, ...page } };
    const { body } = await api.read('peekMessages', request);
    messages.push(...body.messages);
    if (body.nextCursor === null) return messages;
    page = { cursor: body.nextCursor };
  }
}

/** Reads a topic and all its messages, including the completed ones. */
export async function readTopic(api: Api, name: string, from: Request = {}): Promise<TopicView> {
  const { body: topic } = await api.read('getTopic', { ...from, params: { topic: name } });
  const messages = await listMessages(api, name, 'all', from);
  messages.push(...(await listMessages(api, name, 'completed', from)));
  return { topic, messages };
}
