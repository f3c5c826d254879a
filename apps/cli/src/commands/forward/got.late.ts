export { TimeoutError, got } from 'got';
