import { type EventSourceMessage, createParser } from 'eventsource-parser';
import { type CallOptions, request } from './api.ts';
import { chunksOf } from './components/download.tsx';
import { isVisible, pause } from './polling.ts';

/** A node writes to a stream at least every two seconds, so a gap this long means that the node has stalled. */
const SILENCE_MS_MAX = 4000;

/** One chunk can hold megabytes of events, so it is parsed in slices, and the page gets a turn every `TURN_MS`. */
const SLICE_BYTES = 16 * 1024;
const TURN_MS = 30;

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
  let unfed = '';
  let turnEndMs = performance.now() + TURN_MS;
  try {
    for await (const chunk of chunksOf(response)) {
      clearTimeout(timer);
      for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
        signal.throwIfAborted();
        const text = decoder.decode(chunk.subarray(at, at + SLICE_BYTES), { stream: true });
        unfed += text;
        // The parser copies an unfinished line for every slice, and a line with a result can have hundreds.
        if (!text.includes('\n')) continue;
        parser.feed(unfed);
        unfed = '';
        // Browsers throttle the timers of a hidden tab.
        if (performance.now() < turnEndMs || !isVisible.value) continue;
        await pause(0);
        turnEndMs = performance.now() + TURN_MS;
      }
      timer = watchSilence();
    }
  } finally {
    clearTimeout(timer);
    silent.abort();
  }
}
