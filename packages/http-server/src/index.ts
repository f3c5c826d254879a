// Supported API.

export { type HttpLimits, defaultHttpLimits } from './replies/limits.ts';
export type { HttpPort, PortTls } from './wire/port.ts';
export {
  type HttpServer,
  type HttpServerOptions,
  type NodeTls,
  createHttpServer,
} from './server.ts';
export type { NodeInfo } from './node/serving-node.ts';
export type { BackupReport } from './observations/backup-reports.ts';

// Internal: only other RRMQ packages use these names, and they may change.

export type { /** @internal */ Grant } from './access/tokens.ts';
export {
  /** @internal */ ANY_TOPIC,
  /** @internal */ findMissingScope,
  /** @internal */ type Transfer,
} from './access/transfers.ts';
export type {
  /** @internal */ Applied,
  /** @internal */ AwsCall,
  /** @internal */ LeasedBatch,
} from './aws/aws-call.ts';
export type {
  /** @internal */ AwsDialect,
  /** @internal */ AwsReply,
  /** @internal */ NodeProblem,
} from './aws/dialect.ts';
export { /** @internal */ findDuplicateField } from './json/duplicate-fields.ts';
export { /** @internal */ isJson } from './json/parse-json.ts';
