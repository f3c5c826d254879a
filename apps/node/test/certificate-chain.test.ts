import { expect, it } from '@jest/globals';
import { readChain } from '../src/settings/certificate-chain.ts';
import { DAY_MS, type Issued, issue } from './support/certificates.ts';

const toPem = (all: Issued[]): string => all.map(({ cert }) => cert).join('\n');

const daysLeft = (cert: Issued[], ca: Issued[]): number[] =>
  readChain({ cert: toPem(cert), ca: toPem(ca) }).map(({ validToMs }) =>
    Math.round((validToMs - Date.now()) / DAY_MS),
  );

it('a chain has the issuers of a certificate, but no other CA with the same name', async () => {
  const root = await issue('root', -1, 100);
  const others = [await issue('root', -9, -1), await issue('root', -1, 900)];
  const intermediate = await issue('intermediate', -1, 5, root);
  const own = await issue('node', -1, 50, intermediate);
  expect(daysLeft([own, intermediate], [...others, root])).toEqual([50, 5, 100]);
  expect(daysLeft([own], others)).toEqual([50]);
  expect(daysLeft([root], [root])).toEqual([100]);
});
