import { describe, expect, it } from '@jest/globals';
import type * as nodeBackup from '../src/admin/backup.ts';
import type * as webBackup from '../src/admin/backup.web.ts';
import type * as nodeSchemas from '../src/common/api-schemas.ts';
import type * as webSchemas from '../src/common/api-schemas.web.ts';
import type * as nodeHints from '../src/common/certificate-hints.ts';
import type * as webHints from '../src/common/certificate-hints.web.ts';
import type * as nodeThread from '../src/consuming/leases/lease-thread.ts';
import type * as webThread from '../src/consuming/leases/lease-thread.web.ts';
import type * as nodeIsolation from '../src/consuming/running/isolation.ts';
import type * as webIsolation from '../src/consuming/running/isolation.web.ts';
import * as nodeBytes from '../src/platform/bytes.ts';
import * as webBytes from '../src/platform/bytes.web.ts';
import type * as nodeNetwork from '../src/platform/network.ts';
import type * as webNetwork from '../src/platform/network.web.ts';
import type * as nodeRuntime from '../src/platform/runtime.ts';
import type * as webRuntime from '../src/platform/runtime.web.ts';
import type * as nodeTimers from '../src/platform/timers.ts';
import type * as webTimers from '../src/platform/timers.web.ts';
import type * as nodeEnvProxy from '../src/transport/env-proxy.ts';
import type * as webEnvProxy from '../src/transport/env-proxy.web.ts';
import type * as nodeTransport from '../src/transport/transport.ts';
import type * as webTransport from '../src/transport/transport.web.ts';

/** Compiles only if `Web` has all public members of `Node`, with compatible types. */
type Replaces<Node, Web extends Pick<Node, keyof Node>> = Web;

type NodeSchemas = typeof nodeSchemas;
type WebSchemas = typeof webSchemas;

/** Each build describes responses in its own way, which shared code never reads. */
type Routes<Table> = { [Name in keyof Table]: Omit<Table[Name], 'replies'> };

// The compiler checks shared code only against the Node.js files, so each web file must offer the same interface.
[] satisfies (
  | Replaces<nodeBackup.BackupClient, webBackup.BackupClient>
  | Replaces<nodeBackup.BackupVerifier, webBackup.BackupVerifier>
  | Replaces<Omit<NodeSchemas, 'routes' | 'rootRoutes'>, WebSchemas>
  | Replaces<Routes<NodeSchemas['routes']>, WebSchemas['routes']>
  | Replaces<Routes<NodeSchemas['rootRoutes']>, WebSchemas['rootRoutes']>
  | Replaces<Omit<nodeTransport.Transport, 'upload'>, webTransport.Transport>
  | Replaces<nodeThread.LeaseThread, webThread.LeaseThread>
  | Replaces<nodeThread.SharedLeaseTable, webThread.SharedLeaseTable>
  | Replaces<Omit<typeof nodeIsolation.isolation, 'enqueue'>, typeof webIsolation.isolation>
  | Replaces<typeof nodeHints, typeof webHints>
  | Replaces<typeof nodeNetwork, typeof webNetwork>
  | Replaces<typeof nodeEnvProxy, typeof webEnvProxy>
  | Replaces<typeof nodeBytes, typeof webBytes>
  | Replaces<typeof nodeRuntime, typeof webRuntime>
  | Replaces<typeof nodeTimers, typeof webTimers>
)[];

describe("the web build's byte operations", () => {
  it.each([
    ['nothing', ''],
    ['a byte order mark', '\ufeffa'],
    ['a lone surrogate', 'a\ud800'],
    ['several chunks', 'aé€😀'.repeat(2000)],
  ])('match those of Node.js for %s', (_, text) => {
    const results = (bytes: typeof nodeBytes): unknown[] => {
      const encoded = bytes.concatBytes([bytes.encodeUtf8(text), Uint8Array.of(255)]);
      const base64 = bytes.encodeBase64(bytes.copyBytes(encoded));
      return [bytes.utf8Length(text), base64, bytes.decodeUtf8(bytes.decodeBase64(base64))];
    };
    expect(results(webBytes)).toEqual(results(nodeBytes));
  });
});
