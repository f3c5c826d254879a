/** The rule for repeating each write in the endpoint table. The build contains only the result, and so needs no Zod. */
import { type V1Endpoint, v1Endpoints } from '@rrmq/contract';
import { repeatRuleOf } from '@rrmq/contract/internal';

export const writeRoutes = Object.values<V1Endpoint>(v1Endpoints)
  .filter(({ method }) => method !== 'GET')
  .map((endpoint) => ({
    method: endpoint.method,
    pattern: `^${endpoint.path.replaceAll(/:\w+/g, '[^/]+')}$`,
    rule: repeatRuleOf(endpoint),
  }));
