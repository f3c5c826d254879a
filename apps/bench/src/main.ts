// The benchmarks also run this script in their child processes. Dynamic imports let each process load only what it
// needs.
const [role] = process.argv.slice(2);

if (role === 'worker') {
  const { serveJobs } = await import('./load/jobs.ts');
  serveJobs();
} else if (role === 'fleet-worker') {
  const { runFleetWorker } = await import('./fleet/fleet-worker.ts');
  await runFleetWorker(process.argv[3] ?? '');
} else if (role === 'quota-worker') {
  const { runQuotaWorker } = await import('./quota/quota-worker.ts');
  await runQuotaWorker(process.argv[3] ?? '');
} else if (role === 'fan-out-program') {
  const { runFanOutProgram } = await import('./fan-out/application.ts');
  await runFanOutProgram(process.argv[3] ?? '');
} else if (role === 'proxied-node') {
  const { runProxiedNode } = await import('./cluster/links.ts');
  await runProxiedNode();
} else {
  const { createProgram } = await import('./program.ts');
  await createProgram().parseAsync();
}
