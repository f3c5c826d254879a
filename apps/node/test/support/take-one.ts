import { connect } from '@rrmq/client';
import { PATIENCE_MS, until } from '@rrmq/test-support/until';

/**
 * Waits for the first message on a topic, acks it and returns its body. This avoids pop, which loses the message if the
 * response is lost and so cannot be retried.
 */
export async function takeOne(url: string, topic: string): Promise<unknown> {
  await using client = connect(url, { timeoutMs: PATIENCE_MS });
  const delivery = await until('a message', async () => {
    const [first] = await client.topic(topic).receive({ max: 1 });
    return first;
  });
  await delivery.ack();
  return delivery.body;
}
