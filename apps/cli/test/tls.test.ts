import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { FakeNode } from './support/fake-node.ts';
import { runUntilRefused } from './support/refusals.ts';
import { rrmq } from './support/shell.ts';

let plain: FakeNode;
let secure: https.Server;
/** Host and port of the TLS server. */
let host: string;
let folder: string;

beforeEach(async () => {
  plain = await FakeNode.start();
  secure = https.createServer({ cert: testCertificate, key: testKey }, (_, response) => {
    response.end('{"role":"Leader","term":1}');
  });
  secure.listen(0, '127.0.0.1');
  await once(secure, 'listening');
  host = `127.0.0.1:${(secure.address() as AddressInfo).port}`;
  folder = await mkdtemp(join(tmpdir(), 'rrmq-cli-'));
});

afterEach(async () => {
  secure.close();
  secure.closeAllConnections();
  await plain.close();
  await rm(folder, { recursive: true });
});

const commands = [[['status']], [['topic', 'ls']]];

describe('https', () => {
  it.each(commands)('%j advises --ca for a certificate that is not trusted', async (args) => {
    const ran = await rrmq(args, { url: `https://${host}` });
    expect(ran.err).toContain('is not trusted: self-signed certificate');
    expect(ran.err).toContain('\nnext: Pass the certificate of the issuing CA with --ca.');
  });

  it.each(commands)('%j suggests http for a port without TLS', async (args) => {
    const url = plain.url.replace('http:', 'https:');
    const ran = await rrmq(args, { url });
    expect(ran.code).toBe(4);
    expect(ran.err).toContain(`Cannot connect to ${url} because that port does not use TLS.`);
    expect(ran.err).toContain('\nnext: Use http:// in --url or RRMQ_URL');
    expect(ran.err.trim().split('\n')).toHaveLength(2);
  });

  it.each(commands)('%j suggests https for a port that may use TLS', async (args) => {
    const brief = [...args, '--timeout', '200ms'];
    const ran = await runUntilRefused(() => rrmq(brief, { url: `http://${host}` }));
    expect(ran).toMatchObject({ code: 4 });
    expect(ran.err).toContain(`http://${host} closed the connection without responding.`);
    expect(ran.err).toContain('\nnext: If the nodes use TLS, use https:// in --url or RRMQ_URL');
  });

  it('works with nodes whose certificate is signed by the CA in --ca', async () => {
    const file = join(folder, 'ca.crt');
    const latin1 = Buffer.from(`friendlyName: Büro\n${testCertificate}`, 'latin1');
    for (const text of [testCertificate, `\uFEFFKäse\r\n${testCertificate.trim()}`, latin1]) {
      await writeFile(file, text);
      const ran = await rrmq(['status', '--ca', file], { url: `https://${host}` });
      expect(ran).toMatchObject({ code: 0, err: '' });
    }
  });
});

describe('credentials', () => {
  it('in an invalid --ca file are rejected with the file name', async () => {
    const file = join(folder, 'token');
    await writeFile(file, 'secret\n');
    const ran = await rrmq(['status', '--ca', file], { url: plain.url });
    expect(ran).toMatchObject({ code: 2, out: '' });
    expect(ran.err).toContain(
      `error: --ca "${file}" does not contain a PEM certificate.\nnext: Pass the`,
    );
  });

  it('in an invalid --token-file are rejected without showing the content', async () => {
    const file = join(folder, 'ca.crt');
    await writeFile(file, testCertificate);
    const ran = await rrmq(['status', '--token-file', file], { url: plain.url });
    expect(ran).toMatchObject({ code: 2, out: '' });
    expect(ran.err).toContain(`error: --token-file "${file}" does not contain a valid token.`);
    expect(ran.err).not.toContain('--url');
    expect(ran.err).not.toContain('BEGIN');
  });

  it('in an unreadable file are reported without the system call', async () => {
    const file = join(folder, 'none');
    const ran = await rrmq(['status', '--ca', file], { url: plain.url });
    expect(ran.err).toBe(
      `error: Cannot read --ca "${file}": no such file or directory (ENOENT).\n` +
        'next: Check the path and the permissions of the file.\n',
    );
  });

  it('can be read from a file written on Windows', async () => {
    const file = join(folder, 'token');
    const run = () => rrmq(['status', '--token-file', file], { url: plain.url });
    await writeFile(file, '\uFEFFa-token\r\n', 'utf16le');
    expect(await run()).toMatchObject({ code: 0, err: '' });
    await writeFile(file, '"a-token"\r\n');
    const { err } = await run();
    expect(err).toBe(
      `warning: --token-file "${file}" contains quotes, which are sent as part of the token.\n`,
    );
    await writeFile(file, 'a-token\r\n', 'utf16le');
    expect(await run()).toMatchObject({ code: 2 });
  });

  it('in RRMQ_ADMIN_TOKEN are validated too', async () => {
    const env = { RRMQ_ADMIN_TOKEN: 'two words' };
    const ran = await rrmq(['status'], { url: plain.url, env });
    expect(ran).toMatchObject({ code: 2, out: '' });
    expect(ran.err).toContain(
      'error: Environment variable RRMQ_ADMIN_TOKEN does not contain a valid token.',
    );
  });
});
