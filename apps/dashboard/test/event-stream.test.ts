import { expect, it, jest } from '@jest/globals';
import { createParser } from 'eventsource-parser';

const fed: string[] = [];
jest.unstable_mockModule('eventsource-parser', () => ({
  createParser(callbacks: Parameters<typeof createParser>[0]) {
    const parser = createParser(callbacks);
    return {
      feed(text: string) {
        fed.push(text);
        parser.feed(text);
      },
    };
  },
}));
// These modules need a browser.
const request = jest.fn<() => Promise<Response>>();
jest.unstable_mockModule('../src/api.ts', () => ({ request }));
jest.unstable_mockModule('../src/polling.ts', () => ({ isVisible: {}, pause: jest.fn() }));
jest.unstable_mockModule('../src/components/download.tsx', () => ({
  chunksOf: ({ body }: Response) => body,
}));
const { readEvents } = await import('../src/event-stream.ts');

it('parses an event that spans many slices only once its line is complete', async () => {
  // Slices end inside these characters of three bytes.
  const long = '€'.repeat(100_000);
  request.mockResolvedValue(new Response(`data: 1\n\ndata: ${long}\n\ndata: 2\n\n`));
  const events: string[] = [];
  await readEvents('events', { signal: new AbortController().signal }, ({ data }) => {
    events.push(data === long ? 'long' : data.slice(0, 10));
  });
  expect(events).toEqual(['1', 'long', '2']);
  expect(fed).toHaveLength(2);
});
