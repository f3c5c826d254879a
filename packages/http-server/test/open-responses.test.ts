import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { expect, test } from '@jest/globals';
import * as fc from 'fast-check';
import { OpenResponses } from '../src/wire/connections.ts';

test('OpenResponses contains exactly the responses that were added and not deleted', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(5)), (steps) => {
      const responses = Array.from({ length: 6 }, newResponse);
      const open = new OpenResponses();
      const expected = new Set<ServerResponse>();
      for (const response of steps.flatMap((step) => responses[step] ?? [])) {
        if (expected.delete(response)) {
          open.delete(response);
          open.delete(response);
        } else {
          expected.add(response);
          open.add(response);
        }
        expect(open.size).toBe(expected.size);
      }
      open.endConnections();
      const ended = responses.filter(({ shouldKeepAlive }) => !shouldKeepAlive);
      expect(new Set(ended)).toEqual(expected);
    }),
  );
});

function newResponse(): ServerResponse {
  const response = new ServerResponse(new IncomingMessage(new Socket()));
  response.shouldKeepAlive = true;
  return response;
}
