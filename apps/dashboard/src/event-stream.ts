import { type EventSourceMessage, createParser } from 'eventsource-parser';
import { type CallOptions, request } from './api.ts';
import { chunksOf } from './components/download.tsx';

/** A node writes to a stream at least every two seconds, so a gap this long means that the node has stalled. */
const SILENCE_MS_MAX = 4000;

/** Reads server-sent events until the stream ends or stalls. Uses `fetch` because `EventSource` cannot send a token. */
export async function readEvents(
  path: string,
  options: CallOptions & { readonly signal: AbortSignal },
  onEvent: (event: EventSourceMessage) => void,
): Promise<void> {
  const silent = new AbortController();
  const signal = AbortSignal.any([options.signal, silent.signal]);
  const response = await request(path, { ...options, signal });
  const watchSilence = () => setTimeout(() => silent.abort(), SILENCE_MS_MAX);
  let timer = watchSilence();
  const parser = createParser({ onEvent });
  const decoder = new TextDecoder();
  try {
    for await (const chunk of chunksOf(response)) {
      signal.throwIfAborted();
      clearTimeout(timer);
      parser.feed(decoder.decode(chunk, { stream: true }));
      timer = watchSilence();
    }
  } finally {
    clearTimeout(timer);
    silent.abort();
  }
}
