import { randomUUID } from 'node:crypto';
import { XmlNode } from '@aws-sdk/xml-builder';
import type { AwsReply } from '@rrmq/http-server/internal';
import type { AwsError } from '../errors.ts';
import { type Shape, textElement } from './shapes.ts';

/** Encodes responses in one protocol. Each response gets a new request ID. */
export interface Replies {
  result(action: string, shape: Shape<unknown> | undefined, value: unknown): AwsReply;
  error(error: AwsError): AwsReply;
}

const JSON_TYPE = 'application/x-amz-json-1.0';
const REQUEST_ID = 'x-amzn-RequestId';

const faultOf = (error: AwsError): string => (error.isSenderFault ? 'Sender' : 'Receiver');

export const jsonReplies: Replies = {
  result: (_, shape, value) => ({
    status: 200,
    type: JSON_TYPE,
    head: [REQUEST_ID, randomUUID()],
    body: shape?.toJson(value) ?? '{}',
  }),
  // `X-Amzn-ErrorType` is omitted, because the Java SDK prefers that header and then raises the wrong exceptions.
  error: (error) => ({
    status: error.status,
    type: JSON_TYPE,
    head: [REQUEST_ID, randomUUID(), 'x-amzn-query-error', `${error.code};${faultOf(error)}`],
    body: JSON.stringify({ __type: error.type, message: error.message }),
  }),
};

/** Returns the response to a request for a queue's URL that has no parameters at all. */
export const unknownOperation = (): AwsReply => ({
  status: 404,
  type: 'text/xml',
  head: [REQUEST_ID, randomUUID()],
  body: '<UnknownOperationException/>',
});

/** Returns the encoder for Query responses in an XML namespace. */
export function xmlReplies(namespace: string): Replies {
  const reply = (status: number, root: XmlNode, requestId: string): AwsReply => ({
    status,
    type: 'text/xml',
    head: [REQUEST_ID, requestId, 'X-Content-Type-Options', 'nosniff'],
    body: `<?xml version="1.0"?>${root.addAttribute('xmlns', namespace).toString()}`,
  });
  return {
    result(action, shape, value) {
      const [root, id] = [new XmlNode(`${action}Response`), randomUUID()];
      shape?.toXml(value, `${action}Result`, root);
      root.addChildNode(new XmlNode('ResponseMetadata', [textElement('RequestId', id)]));
      return reply(200, root, id);
    },
    error(error) {
      const id = randomUUID();
      const details = new XmlNode('Error', [
        textElement('Type', faultOf(error)),
        textElement('Code', error.code),
        textElement('Message', error.xmlMessage),
        new XmlNode('Detail'),
      ]);
      const root = new XmlNode('ErrorResponse', [details, textElement('RequestId', id)]);
      return reply(error.status, root, id);
    },
  };
}
