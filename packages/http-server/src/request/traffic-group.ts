import type { Call } from './call.ts';

/** Names one endpoint of one topic. The large requests of such a group must not hold up the other groups. */
export const nameTrafficGroup = ({ route, params }: Call): string =>
  `${route.name} ${params.topic ?? ''}`;
