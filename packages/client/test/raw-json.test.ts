import { describe, expect, it } from '@jest/globals';
import { connect } from '@rrmq/client';
import { quoteEventValues } from '../src/transport/raw-json.ts';
import { V1Node } from './support/v1-node.ts';

const BODY = '{"2": 1.0, "body": 9007199254740993}\n';

describe('The rawJson option', () => {
  it.each([0, 2])('finds the bodies in a response with an indentation of %i', (indent) => {
    const bodies = [null, -1.5, '', '\\', '"],}', [], {}, [[], {}], { body: { body: ['\\"{'] } }];
    const messages = [...bodies.map((body) => ({ a: { body }, body, 'b":': [body] })), { body: 1 }];
    const response = { before: [], messages: [...messages, {}, [], null], after: messages };
    const quoted = quoteEventValues('receive', JSON.stringify(response, undefined, indent));
    const parsed = JSON.parse(quoted) as { messages: { body: unknown }[] };
    for (const each of parsed.messages.slice(0, -3)) each.body = JSON.parse(each.body as string);
    expect(parsed).toEqual(response);
  });

  it.each(['{"a":1,', '{"a":1,}', '{"result":'])('leaves the invalid event %s as it is', (data) => {
    expect(quoteEventValues('watchJob', data)).toBe(data);
  });

  it('returns JSON bodies as source text and binary bodies as bytes', async () => {
    const token = 'A'.repeat(38);
    const messages = [
      `{"id":"1-1","token":"${token}","attributes":{"body":"x"},"body":${BODY}}`,
      `{"id":"1-2","token":"${token}","bodyBase64":"AP8="}`,
      `{"id":"1-3","sequence":3,"token":"${token}","bodies":["a",${BODY}]}`,
    ];
    await using node = await V1Node.start((_, response) =>
      response.end(`{"settled":[],"messages":[${messages.join(',')}]}`),
    );
    await using client = connect(node.url, { rawJson: true });
    const deliveries = await client.topic('t').receive({ max: 4 });
    expect(deliveries.map(({ body }) => body)).toEqual([BODY, Buffer.from([0, 255]), '"a"', BODY]);
    expect(deliveries[0]?.attributes).toEqual({ body: 'x' });
  });
});
