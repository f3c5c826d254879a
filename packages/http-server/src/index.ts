export { type HttpLimits, defaultHttpLimits } from './limits.ts';
export { type HttpPort, type PortTls } from './port.ts';
export {
  type HttpServer,
  type HttpServerOptions,
  type NodeTls,
  createHttpServer,
} from './server.ts';
export { type NodeInfo } from './serving-node.ts';
