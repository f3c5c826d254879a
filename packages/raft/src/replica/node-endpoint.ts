// A replica's port. It carries Raft's streams as HTTP upgrades, and calls as POST requests.
import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import type { NodeAddress } from '../core/configuration.ts';
import { codeOf } from '../log/errors.ts';
import { NodePeerAuth } from '../node-ports.ts';
import { NodeNetwork } from '../transport/node-network.ts';
import { checkServerIdentity } from '../transport/node-server-identity.ts';
import { type Call, type Reply, formatAddress, isCall, isReply } from './calls.ts';
import { fromJson } from './json.ts';
import type { CheckedOptions } from './node-options.ts';
import { JSON_COMMAND_BYTES_MAX } from './proposer.ts';
import { RaftError, messageOf } from './raft-error.ts';

const PATH = '/raft-call/1';

/** The header is required even without a secret, because a web page cannot send it to another origin. */
const PROOF_HEADER = 'raft-proof';

/** Embedding a batch in a call can double its size. */
const BODY_BYTES_MAX = 2 * JSON_COMMAND_BYTES_MAX + 1_024;

/** Time without traffic after which a call is given up. A healthy leader replies within milliseconds. */
const SILENCE_MS_MAX = 2_000;

/** Each peer needs about three connections. The limit bounds the memory for unauthenticated request bodies. */
const CONNECTIONS_MAX = 128;

/** Separates the proofs of calls from the proofs of handshakes. */
const transcriptOf = (body: Buffer): Buffer => Buffer.concat([Buffer.from(`${PATH}\n`), body]);

export class NodeEndpoint {
  readonly network: NodeNetwork;
  readonly auth: NodePeerAuth;
  serve: ((call: Call) => Promise<Reply>) | undefined;
  readonly #options: CheckedOptions;
  readonly #server: http.Server;
  readonly #agent: http.Agent;

  constructor(options: CheckedOptions) {
    const { tls, secret } = options;
    const respond: http.RequestListener = (request, response) => {
      this.#respond(request, response).catch(() => response.destroy());
    };
    this.#options = options;
    this.network = new NodeNetwork(tls);
    this.auth = new NodePeerAuth(secret);
    this.#server = tls ? https.createServer(tls, respond) : http.createServer(respond);
    this.#server.maxConnections = CONNECTIONS_MAX;
    const pooling = { keepAlive: true, timeout: SILENCE_MS_MAX };
    this.#agent = tls
      ? new https.Agent({ ...tls, ...pooling, checkServerIdentity })
      : new http.Agent(pooling);
    this.network.attach(this.#server);
  }

  async listen(): Promise<void> {
    const { address, listenHost } = this.#options;
    try {
      await once(this.#server.listen(address.port, listenHost), 'listening');
    } catch (cause) {
      const advice =
        codeOf(cause) === 'EADDRINUSE'
          ? 'Stop the program that uses the port, or choose another port.'
          : 'Correct the address in "peers", or set "listenHost".';
      const message = `Cannot listen on ${formatAddress({ ...address, ip: listenHost })}: ${messageOf(cause)}. ${advice}`;
      throw new RaftError('listen-failed', message, { cause });
    }
    // A failure to accept one connection, for example for lack of file descriptors, must not crash the process.
    this.#server.on('error', () => undefined);
  }

  async send(to: NodeAddress, call: Call): Promise<Reply> {
    const name = formatAddress(to);
    try {
      const response = await this.#post(to, Buffer.from(JSON.stringify(call)));
      const reply = fromJson((await readBody(response)).toString());
      if (isReply(reply)) return reply;
      return { kind: 'unknown', text: `The server at ${name} is not a Raft node.` };
    } catch (error) {
      const text = `The request to ${name} failed: ${messageOf(error) || String(codeOf(error))}.`;
      return { kind: codeOf(error) === 'ECONNREFUSED' ? 'retry' : 'unknown', text };
    }
  }

  close(): void {
    this.network.close();
    this.#agent.destroy();
    // The port is free as soon as `close` returns. Its callback would also wait for unfinished TLS handshakes.
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #post({ ip, port }: NodeAddress, body: Buffer): Promise<http.IncomingMessage> {
    const headers = { [PROOF_HEADER]: this.auth.prove(transcriptOf(body)).toString('hex') };
    const options = { host: ip, port, path: PATH, method: 'POST', headers, agent: this.#agent };
    return new Promise((resolve, reject) => {
      const request = (this.#options.tls ? https : http).request(options, resolve);
      request.setTimeout(SILENCE_MS_MAX, () => request.destroy(new Error('it timed out')));
      request.on('error', reject).end(body);
    });
  }

  async #respond(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const proof = request.headers[PROOF_HEADER];
    if (request.method !== 'POST' || request.url !== PATH || typeof proof !== 'string') {
      response.writeHead(404).end('This port carries only the traffic between Raft nodes.\n');
      return;
    }
    const reply = await this.#replyTo(await readBody(request), Buffer.from(proof, 'hex'));
    response.end(JSON.stringify(reply));
  }

  async #replyTo(body: Buffer, proof: Buffer): Promise<Reply> {
    const name = formatAddress(this.#options.address);
    if (!this.auth.check(transcriptOf(body), proof)) {
      const text = `The node at ${name} has a different secret. Use the same secret on all nodes.`;
      return { kind: 'rejected', code: 'invalid-options', text };
    }
    const call = fromJson(body.toString());
    if (!isCall(call))
      return { kind: 'retry', text: `The node at ${name} received an invalid call.` };
    return this.serve?.(call) ?? { kind: 'retry', text: `The node at ${name} is still starting.` };
  }
}

async function readBody(message: http.IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) throw new Error('the body is too large');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
