import { type RrmqClient, connect } from '@rrmq/client';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import { type RunResult, type RunOptions, rrmq } from './shell.ts';

/** Runs the CLI and a client against a test cluster. Disposing of it also disposes of the cluster. */
export class RealNodes {
  readonly cluster: TestCluster;
  readonly client: RrmqClient;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.client = connect(cluster.urls, { timeoutMs: PATIENCE_MS });
  }

  /** Starts `count` nodes and resolves once they have elected a leader. */
  static async start(count = 1, flags: readonly string[] = []): Promise<RealNodes> {
    return new RealNodes(await TestCluster.start(count, flags));
  }

  get url(): string {
    return this.cluster.urls.join(',');
  }

  run(args: readonly string[], around: RunOptions = {}): Promise<RunResult> {
    return rrmq(args, { url: this.url, ...around });
  }

  /** Returns the bodies of all ready messages in a topic. */
  async bodies(topic: string): Promise<unknown[]> {
    const found: unknown[] = [];
    for await (const { body } of this.client.topic(topic).peek()) found.push(body);
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}
