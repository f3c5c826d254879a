import type { TestNode } from './test-node.ts';

type Texts = Readonly<Record<string, string>>;

export interface SqsMessage {
  readonly MessageId: string;
  readonly ReceiptHandle: string;
  readonly Body: string;
  readonly MD5OfBody: string;
  readonly MD5OfMessageAttributes?: string;
  readonly Attributes: Texts;
  readonly MessageAttributes?: Readonly<Record<string, Texts>>;
}

export const text = (StringValue: string, DataType = 'String'): Texts => ({
  DataType,
  StringValue,
});

export const bodies = (messages: readonly SqsMessage[]): string[] =>
  messages.map(({ Body }) => Body);

/** Calls an action that must fail, and returns `code: message`. */
export async function errorOf(node: TestNode, action: string, input: object): Promise<string> {
  const { code = 'no error', text: body } = await node.json(action, input);
  return `${code}: ${(JSON.parse(body) as { message?: string }).message}`;
}

let created = 0;

/** An SQS queue on a test node. */
export class TestQueue {
  readonly name: string;
  readonly arn: string;
  readonly #node: TestNode;

  constructor(node: TestNode, name: string) {
    this.#node = node;
    this.name = name;
    this.arn = `arn:aws:sqs:us-east-1:000000000000:${name}`;
  }

  static async create(node: TestNode, Attributes: Texts = {}): Promise<TestQueue> {
    created += 1;
    const QueueName = `queue-${created}${Attributes['FifoQueue'] === 'true' ? '.fifo' : ''}`;
    await node.sqs('CreateQueue', { QueueName, Attributes });
    return new TestQueue(node, QueueName);
  }

  get url(): string {
    return `${this.#node.url}/000000000000/${this.name}`;
  }

  /** Returns the attributes that make this queue the dead-letter queue of another queue. */
  redriveAfter(maxReceiveCount: unknown): Texts {
    return { RedrivePolicy: JSON.stringify({ deadLetterTargetArn: this.arn, maxReceiveCount }) };
  }

  call<Result = Record<string, unknown>>(action: string, input: object = {}): Promise<Result> {
    return this.#node.sqs<Result>(action, { QueueUrl: this.url, ...input });
  }

  error(action: string, input: object = {}): Promise<string> {
    return errorOf(this.#node, action, { QueueUrl: this.url, ...input });
  }

  send(MessageBody: string, input: object = {}): Promise<Texts> {
    return this.call('SendMessage', { MessageBody, ...input });
  }

  async receive(input: object = {}): Promise<SqsMessage[]> {
    const all = {
      MaxNumberOfMessages: 10,
      AttributeNames: ['All'],
      MessageAttributeNames: ['All'],
    };
    const result = await this.call<{ Messages?: SqsMessage[] }>('ReceiveMessage', {
      ...all,
      ...input,
    });
    return result.Messages ?? [];
  }

  async one(input: object = {}): Promise<SqsMessage> {
    const [message] = await this.receive({ MaxNumberOfMessages: 1, ...input });
    if (message === undefined) throw new Error(`Queue "${this.name}" has no visible message.`);
    return message;
  }

  async attributes(...names: string[]): Promise<Texts> {
    const input = { AttributeNames: names.length === 0 ? ['All'] : names };
    return (await this.call<{ Attributes?: Texts }>('GetQueueAttributes', input)).Attributes ?? {};
  }

  /** Returns the numbers of visible, in-flight and delayed messages. */
  async counts(): Promise<number[]> {
    const all = await this.attributes();
    return ['', 'NotVisible', 'Delayed'].map((end) =>
      Number(all[`ApproximateNumberOfMessages${end}`]),
    );
  }
}
