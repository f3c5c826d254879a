import { createServer } from 'node:net';

/**
 * The range lies below the ephemeral ports, which an outgoing connection could take before the node binds, and above
 * 10,080, the highest port that `fetch` blocks. Jest's two workers have separate ranges, because a port looks free
 * while its node is starting or has been killed.
 */
const PORT_MIN = 10_081 + 7000 * (Number(process.env['JEST_WORKER_ID'] ?? 0) % 2);
const PORT_MAX = PORT_MIN + 6800;

const given = new Set<number>();

/** Returns free ports. A port is never returned twice in one process. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    if (given.has(port) || !(await isFree(port))) continue;
    given.add(port);
    ports.push(port);
  }
  return ports;
}

/** Finds `count` consecutive free ports that are also free when shifted by `offset`, and returns the first. */
export async function freePortRow(count: number, offset: number): Promise<number> {
  for (;;) {
    const [base = 0] = await freePorts(1);
    const row = Array.from({ length: count }, (_, i) => [base + i, base + offset + i]).flat();
    const free = await Promise.all(row.map((port) => isFree(port)));
    if (free.every(Boolean)) return base;
  }
}

async function isFree(port: number): Promise<boolean> {
  const probe = createServer();
  return new Promise((resolve) => {
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
