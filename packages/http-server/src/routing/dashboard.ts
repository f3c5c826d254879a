// Serves the dashboard's files at `/ui/`. They need no token, because they include the login page.
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { type ServingNode, memberUrls } from '../node/serving-node.ts';
import { type Reply, headOf } from '../replies/reply.ts';
import { matchesEtag } from '../request/parameters.ts';
import { send } from '../wire/send.ts';

/** The only files that are served. A file name is never taken from the request. */
const FILES = {
  '/ui/': ['index.html', 'text/html; charset=utf-8'],
  '/ui/main.js': ['main.js', 'text/javascript; charset=utf-8'],
  '/ui/main.css': ['main.css', 'text/css; charset=utf-8'],
} as const;

export type DashboardPath = keyof typeof FILES;
export const DASHBOARD_PATHS = Object.keys(FILES) as DashboardPath[];

/** The redirect is relative, so that the redirect works behind a proxy that adds a path prefix. */
export const TO_DASHBOARD = textReply(302, 'The dashboard is at ui/', ['Location', 'ui/']);

/** Matches URLs that can be listed in a Content Security Policy, which does not allow IPv6 addresses. */
const POLICY_SOURCE = /^https?:\/\/[a-z\d.-]+:\d+$/i;

interface LoadedFile {
  readonly plain: Buffer;
  readonly zipped: Buffer;
  readonly hash: string;
}

export class Dashboard {
  readonly #node: ServingNode;
  readonly #folder: string;
  /** Cache of the dashboard's files. Each file is loaded when it is first requested. */
  readonly #files = new Map<string, LoadedFile>();

  constructor(node: ServingNode, folder: string) {
    this.#node = node;
    this.#folder = folder;
  }

  async serve(path: DashboardPath, request: IncomingMessage, response: ServerResponse) {
    const [name, type] = FILES[path];
    const file = this.#files.get(name) ?? (await load(join(this.#folder, name)));
    this.#files.set(name, file);
    const isZipped = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/.test(
      String(request.headers['accept-encoding']),
    );
    const etag = `"${file.hash}${isZipped ? '-gzip' : ''}"`;
    const head = Object.entries({
      ETag: etag,
      // Browsers must revalidate, because file names stay the same across releases.
      'Cache-Control': 'private, no-cache',
      Vary: 'Accept-Encoding',
      'Content-Security-Policy': this.#policy(),
      'X-Frame-Options': 'DENY',
      // Without TLS, `Referer` is the only header that shows that a request comes from the dashboard itself.
      'Referrer-Policy': 'same-origin',
    }).flat();
    // Browsers log warnings about these headers on plain HTTP.
    response.removeHeader('Cross-Origin-Opener-Policy');
    response.removeHeader('Origin-Agent-Cluster');
    if (matchesEtag(request.headers['if-none-match'] ?? '', etag, 'If-None-Match')) {
      return send(response, { status: 304, head, body: '' });
    }
    const body = isZipped ? file.zipped : file.plain;
    const coding = isZipped ? ['Content-Encoding', 'gzip'] : [];
    return send(response, { status: 200, head: headOf(type, body, [...head, ...coding]), body });
  }

  /**
   * Builds the Content Security Policy. The policy allows requests to the other members, so that the dashboard can fail
   * over.
   */
  #policy(): string {
    const members = memberUrls(this.#node).filter((url) => POLICY_SOURCE.test(url));
    return [
      "default-src 'none'",
      "script-src 'self'",
      "style-src 'self'",
      'img-src data:',
      `connect-src ${["'self'", ...members].join(' ')}`,
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
      "require-trusted-types-for 'script'",
    ].join('; ');
  }
}

async function load(path: string): Promise<LoadedFile> {
  const plain = await readFile(path);
  const hash = createHash('sha256').update(plain).digest('base64url').slice(0, 22);
  return { plain, zipped: await promisify(gzip)(plain), hash };
}

function textReply(status: number, text: string, extra: readonly string[] = []): Reply {
  const body = `${text}\n`;
  return { status, head: headOf('text/plain; charset=utf-8', body, extra), body };
}
