// Supported API.

export { awsDialect } from './dialect.ts';
