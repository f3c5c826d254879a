import { setTimeout as delay } from 'node:timers/promises';
import type { Outage } from '@rrmq/test-support/test-proxy';
import type { Application } from '../loads/application.ts';
import type { Trial } from '../trial.ts';

/** How long the gateways are down during a restart. */
const RESTART_MS = 500;

interface ClientFault {
  /** Whether the fault keeps some jobs until their leases expire, so that only new calls have a time limit. */
  readonly holdsLeases?: true;
  inject(application: Application, trial: Trial): unknown;
  undo?(application: Application): unknown;
}

const heal = ({ gateways }: Application) => Promise.all(gateways.map((gateway) => gateway.heal()));

const cutLeader = (outage: Outage): ClientFault => ({
  inject: async ({ gateways }, { cluster }) =>
    gateways[cluster.nodes.indexOf(await cluster.leader())]?.cut(outage),
  undo: heal,
});

/** Faults on the clients' side. The cluster stays healthy. */
export const CLIENT_FAULTS = {
  refuse: cutLeader('refused'),
  reset: cutLeader('reset'),
  'black-hole': cutLeader('silent'),
  forget: { inject: ({ gateways }) => gateways.forEach((gateway) => gateway.forget()) },
  'proxy-restart': {
    inject: async (application) => {
      for (const gateway of application.gateways) gateway.cut('refused');
      await delay(RESTART_MS);
      await heal(application);
    },
  },
  'worker-freeze': {
    holdsLeases: true,
    inject: (application) => application.signalWorker('SIGSTOP'),
    undo: (application) => application.signalWorker('SIGCONT'),
  },
  'worker-crash': {
    holdsLeases: true,
    inject: (application) => application.signalWorker('SIGKILL'),
    undo: (application) => application.addWorker(),
  },
} satisfies Record<string, ClientFault>;
export type ClientFaultName = keyof typeof CLIENT_FAULTS;

export const isClientFault = (name: string): name is ClientFaultName => name in CLIENT_FAULTS;

/** Injects a fault, keeps it in place until the application has recovered, and checks how long that took. */
export async function runClientFault(
  trial: Trial,
  application: Application,
  faultName: ClientFaultName,
): Promise<void> {
  const { samples, ledger, options } = trial;
  const fault: ClientFault = CLIENT_FAULTS[faultName];
  // Calls that an earlier fault has delayed must not count against this one.
  await application.observe();
  await fault.inject(application, trial);
  for (const { name, resumedMs, longestMs } of await application.observe()) {
    const stalledMs = fault.holdsLeases ? resumedMs : Math.max(resumedMs, longestMs);
    samples.add(`${faultName}: ${name} stalled, ms`, stalledMs);
    samples.add('client faults: stall, ms', stalledMs);
    if (stalledMs > options.stallSeconds * 1000)
      ledger.note('long stall', `${faultName} held up a ${name} for ${Math.round(stalledMs)} ms`);
  }
  await fault.undo?.(application);
}
