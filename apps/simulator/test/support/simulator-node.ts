/** The Node.js binary for long simulations. `npm run test:slow` chooses the recommended version, which is faster. */
export const SIMULATOR_NODE = process.env['RRMQ_SIMULATOR_NODE'] ?? process.execPath;
