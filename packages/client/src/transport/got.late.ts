export { RequestError, got } from 'got';
