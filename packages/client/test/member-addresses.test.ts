import { describe, expect, it } from '@jest/globals';
import { LeaderLocator, type Probe } from '../src/transport/leader-locator.ts';
import { viewOf } from './support/v1-node.ts';

/** Tells a new locator about two members, of which `own` responded. The probe opens no connection. */
function reportMembers(own: string, other: string) {
  const probed: string[] = [];
  const probe: Probe = async (url) => {
    probed.push(url);
    return { role: 'Follower', term: 1 };
  };
  const isTrusted = (url: string): boolean => url === own || probed.includes(url);
  const locator = new LeaderLocator([own], probe, isTrusted);
  const report = (): void => locator.addMembers(own, viewOf([own, other], 1, 1));
  report();
  return { locator, probed, report };
}

describe("another member's advertised address", () => {
  it.each([
    ['is a loopback address of a remote node', 'http://a.test:7001', 'http://127.0.0.1:7002'],
    ['lacks the path prefix of the client', 'http://a.test/queue', 'http://b.test:7001'],
    ['lacks the TLS of the client', 'https://a.test:7001', 'http://b.test:7001'],
  ])('is neither probed nor remembered if it %s', (_, own, other) => {
    const { locator, probed } = reportMembers(own, other);
    expect(probed).toEqual([]);
    expect(locator.known).toEqual([own]);
  });

  it.each([
    ['remote', 'http://a.test:7001', 'http://b.test:7001'],
    ['local', 'http://127.0.0.1:7001', 'http://127.0.0.1:7002'],
  ])('is remembered, and probed only once, if both nodes are %s', (_, own, other) => {
    const { locator, probed, report } = reportMembers(own, other);
    report();
    expect(probed).toEqual([other]);
    expect(locator.known).toEqual([own, other]);
  });
});
