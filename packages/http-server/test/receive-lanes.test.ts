import { expect, it } from '@jest/globals';
import { ReceiveLanes } from '../src/wire/slow-clients/receive-lanes.ts';

const ID = 'a'.repeat(32);

const lease = (token: string) => ({
  count: 1,
  list: () => [],
  handles: () => [{ message: { sequence: 1 }, deliveries: 1, token: Buffer.from(token) }],
});

it.each([
  ['nothing if every response arrives', ['1.0', '2.1', '3.2'], []],
  ['each lost response once', ['1.0', '2.0', '3.0', '4.3'], ['1.0', '2.0']],
  ['a request that arrives after its retry', ['2.0', '1.0', '3.2'], ['1.0']],
  ['nothing if a proxy repeats a request', ['1.0', '1.0', '2.1'], []],
  ['nothing if only a request was lost', ['1.0', '3.1'], []],
  ['nothing if a preference is invalid', ['1.0', '2.x', '3'], []],
])('a lane releases %s', (_, requests, expected) => {
  for (const respondsLate of [false, true]) {
    const released: string[] = [];
    const lanes = new ReceiveLanes((_topic, tokens) => released.push(...tokens.map(String)));
    const late: (() => void)[] = [];
    for (const numbers of requests) {
      const request = lanes.open('t', `${ID}.${numbers}`);
      if (request === undefined) continue;
      if (respondsLate) late.push(() => lanes.sent(request, lease(numbers)));
      else lanes.sent(request, lease(numbers));
    }
    for (const respond of late) respond();
    expect(released).toEqual(expected);
  }
});
