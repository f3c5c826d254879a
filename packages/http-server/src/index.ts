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
