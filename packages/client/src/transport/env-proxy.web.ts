/** Returns `undefined`, because the runtime chooses the proxy for `fetch`. */
export const createEnvProxyRequest = (): undefined => undefined;
