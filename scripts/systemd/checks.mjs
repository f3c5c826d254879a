/** Runs docs/operate/systemd.md from top to bottom and verifies its claims. Each check builds on the previous one. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { until } from './machines.mjs';
import { readSecurityBlock } from './page.mjs';
import {
  followSingleServerPage,
  restoreLostDisk,
  turnOnSingleServerTls,
  upgradeSingleServer,
} from './single-server.mjs';
import { property } from './site.mjs';

/** @import { Machine } from './machines.mjs' */
/** @import { Site } from './site.mjs' */

/** Exceeds the unit's `WatchdogSec=`. */
const WATCHDOG_PASSED_MS = 35_000;

/** The next watchdog ping is due after 10 s, and systemd-notify times out 5 s later. */
const PING_MISSED_MS = 17_000;

/** Exceeds the unit's `RestartSec=`. */
const RESTART_PASSED_MS = 4_000;

/**
 * @param {Machine} machine
 * @param {string} filter journalctl flags
 */
const journal = (machine, filter) => machine.sh(`journalctl -b -q -o cat ${filter}`);

/**
 * @param {Machine} machine
 * @param {string} filter
 * @param {RegExp} pattern
 */
const logged = (machine, filter, pattern) =>
  until(`${machine.ip} logs ${pattern}`, async () => pattern.test(await journal(machine, filter)));

/** @param {Site} site */
async function startThree(site) {
  await site.follow('Start three nodes');
  await site.follow('Start three nodes');
  await site.caughtUp();
  console.log(await site.rrmq('cluster status'));
  await assert.rejects(site.curl(site.machines[0], '/v1/topics'), /401/);
  for (const machine of site.machines)
    await machine.sh('echo RRMQ_JOIN_ONLY=true >> /etc/rrmq.env');
  await site.rrmq('topic create orders');
  await site.publish();
  for (const machine of site.machines) {
    assert.equal(
      await machine.sh('stat -c %a /etc/credstore /run/rrmq /etc/rrmq.env'),
      '700\n700\n600',
    );
    const pid = await property(machine, 'MainPID');
    assert.match(await machine.sh(`cat /proc/${pid}/cmdline`), /--heap-growing-percent=300/);
    assert.doesNotMatch(await machine.sh(`cat /proc/${pid}/status`), /^Uid:\s0\s/m);
    assert.match(await machine.sh(`cat /proc/${pid}/limits`), /open files +20000 /);
  }
}

/** @param {Site} site */
async function readLog(site) {
  const [machine] = site.machines;
  const info = await journal(machine, '-t rrmq -p info..info');
  assert.match(info, /Listening on/);
  assert.doesNotMatch(await journal(machine, '-t rrmq'), /^(?:<\d>|\{|\d\d:\d\d)/m);
  assert.equal(await journal(machine, '-t rrmq -p err'), '');
}

/** @param {Site} site */
async function restartAndVerify(site) {
  await site.follow('Restart or reboot');
  await site.follow('Restart or reboot');
  await site.caughtUp();
  for (const machine of site.machines) {
    assert.doesNotMatch(await journal(machine, '-u rrmq'), /Failed with result/);
  }
}

/** @param {Site} site */
async function rebootEach(site) {
  const leader = await site.leader();
  for (const machine of [leader, ...site.machines.filter((each) => each !== leader)]) {
    await site.publishWithout(machine, async () => {
      await machine.shutDown();
      await machine.boot();
      await site.caughtUp();
    });
    assert.equal(await property(machine, 'NRestarts'), '0');
    const before = await machine.sh('journalctl -b -1 -q -o cat -u rrmq -n 10');
    assert.match(before, /Deactivated successfully/);
  }
}

/** @param {Site} site */
async function killAll(site) {
  await Promise.all(site.machines.map((machine) => machine.cutPower()));
  await Promise.all(site.machines.map((machine) => machine.boot()));
  await site.caughtUp();
  await site.publish();
}

/** @param {Site} site */
async function watchdog(site) {
  const leader = await site.leader();
  const before = await site.pids();
  const pid = await property(leader, 'MainPID');
  await leader.sh(`kill -STOP ${pid}`);
  await delay(WATCHDOG_PASSED_MS);
  await logged(leader, '-u rrmq', /Watchdog timeout/);
  await site.caughtUp();
  const after = await site.pids();
  const restarted = site.machines.filter((_, at) => before[at] !== after[at]);
  assert.deepEqual(restarted, [leader]);
  await site.publish();
}

/** @param {Site} site */
async function loseData(site) {
  const machine = site.machines[2];
  await machine.sh('systemctl stop rrmq; rm -r /var/lib/private/rrmq');
  const others = site.machines.filter((each) => each !== machine);
  for (const other of others) await other.sh('systemctl stop rrmq');
  await machine.shutDown();
  await machine.boot();
  await until('the boot finishes', () => machine.sh('systemctl is-active multi-user.target'));
  assert.equal(await property(machine, 'ActiveState'), 'active');
  assert.match(await property(machine, 'StatusText'), /^Waiting for the cluster/);
  for (const other of others) await other.sh('systemctl start rrmq');
  await logged(machine, '-t rrmq', /Joined the cluster as node 4/);
  await site.caughtUp();
  await site.publish();
  console.log(await site.rrmq('cluster status'));
}

/** @param {Site} site */
async function wrongSetting(site) {
  const machine = site.machines[1];
  await machine.sh('echo RRMQ_HEARTBEAT_MS=often >> /etc/rrmq.env');
  await assert.rejects(machine.sh('systemctl restart rrmq'));
  await delay(RESTART_PASSED_MS);
  assert.equal(await property(machine, 'ActiveState'), 'failed');
  assert.equal(await property(machine, 'ExecMainStatus'), '2');
  const errors = await journal(machine, '-t rrmq -p err');
  await machine.sh('sed -i /often/d /etc/rrmq.env; systemctl start rrmq');
  await site.caughtUp();
  assert.match(errors, /RRMQ_HEARTBEAT_MS/);
}

/** @param {Site} site */
async function missingSecret(site) {
  const machine = site.machines[1];
  const pid = await property(machine, 'MainPID');
  await machine.sh('mv /etc/credstore/rrmq.cluster-secret .');
  await assert.rejects(machine.sh('systemctl reload rrmq'));
  await logged(machine, '-t rrmq -p err', /rrmq.cluster-secret is missing/);
  assert.equal(await property(machine, 'MainPID'), pid);
  await assert.rejects(machine.sh('systemctl restart rrmq'));
  await machine.sh('mv rrmq.cluster-secret /etc/credstore/');
  await site.caughtUp();
}

/** @param {Site} site */
async function renewToken(site) {
  const pids = await site.pids();
  const old = await site.computer.sh('cat credstore/rrmq.admin-token');
  await site.follow('Rotate a secret or certificate');
  const renewed = await site.computer.sh('cat credstore/rrmq.admin-token');
  for (const machine of site.machines) {
    await logged(machine, '-t rrmq -p info..info', /Reloaded the admin token/);
  }
  for (const machine of site.machines) {
    const status = (/** @type {string} */ token) =>
      site.curl(
        machine,
        '/v1/tokens',
        `-o /dev/null -w '%{http_code}' -H 'Authorization: Bearer ${token}'`,
      );
    assert.deepEqual([await status(old), await status(renewed)], ['401', '200']);
  }
  assert.deepEqual(await site.pids(), pids);
}

/** @param {Site} site */
async function turnOnTls(site) {
  await site.computer.sh(readSecurityBlock('-keyout ca.key'));
  await site.computer.sh(readSecurityBlock('subjectAltName'));
  await site.follow('Turn on TLS');
  await site.follow('Turn on TLS');
  site.scheme = 'https';
  await site.caughtUp();
  console.log(await site.rrmq('cluster status'));
  await site.publish();
}

/** @param {Site} site */
async function renewCertificate(site) {
  const pids = await site.pids();
  const serial = () => site.computer.sh('openssl x509 -noout -serial -in credstore/rrmq.tls-cert');
  const old = await serial();
  await site.computer.sh(readSecurityBlock('subjectAltName'));
  await site.computer.sh('cp node.crt credstore/rrmq.tls-cert; cp node.key credstore/rrmq.tls-key');
  for (const { ip } of site.machines) {
    await site.computer.sh(
      `scp -rp credstore root@${ip}:/etc/; ssh root@${ip} systemctl reload rrmq`,
    );
  }
  const renewed = await serial();
  assert.notEqual(renewed, old);
  for (const { ip } of site.machines) {
    for (const port of [7001, 7101]) {
      const shown = `openssl s_client -connect ${ip}:${port} | openssl x509 -noout -serial`;
      await until(
        `${ip}:${port} presents the new certificate`,
        async () => (await site.computer.sh(shown)) === renewed,
      );
    }
  }
  const [machine] = site.machines;
  await machine.sh('cd /etc/credstore; mv rrmq.tls-key ~; echo no key > rrmq.tls-key');
  await machine.sh('systemctl reload rrmq');
  await logged(machine, '-t rrmq -p warning..warning', /Keeping the current certificate/);
  await site.curl(machine, '/readyz');
  await machine.sh('mv rrmq.tls-key /etc/credstore/; systemctl reload rrmq');
  await site.publish();
  assert.deepEqual(await site.pids(), pids);
}

/** @param {Site} site */
async function encryptSecret(site) {
  const [machine] = site.machines;
  await site.follow('Encrypt a secret on disk');
  await machine.shutDown();
  await machine.boot();
  await site.caughtUp();
}

/** @param {Site} site */
async function hardening(site) {
  const report = await site.machines[0].sh('systemd-analyze security rrmq');
  console.log(report.split('\n').at(-1));
  // The threshold is in tenths. The unit scores 1.3, so a score above 1.5 means that a hardening setting was lost.
  await site.machines[0].sh('systemd-analyze security --threshold=15 rrmq');
  const verify = 'systemd-analyze verify rrmq.service rrmq-credentials.service 2>&1';
  assert.equal(await site.machines[0].sh(verify), '');
}

/** @param {Site} site */
async function nothingLost(site) {
  const received = [];
  for (;;) {
    const flags = `--fail -H "Authorization: Bearer $(cat credstore/rrmq.admin-token)" -H 'content-type: application/json' -d '{"max":100,"waitMs":0,"leaseMs":3600000}'`;
    const answer = await site.curl(site.machines[0], '/v1/topics/orders/receive', flags);
    const { messages } = /** @type {{ messages: { body: string }[] }} */ (JSON.parse(answer));
    if (messages.length === 0) break;
    received.push(...messages.map(({ body }) => body));
  }
  assert.deepEqual(received, site.published);
  console.log(`  ${received.length} messages`);
  assert.deepEqual(site.blocks, [], 'every block of the page was run');
}

/** @param {Site} site */
async function busySystemd(site) {
  const [machine] = site.machines;
  const pid = await property(machine, 'MainPID');
  const nextPing = async () => {
    const last = () => property(machine, 'WatchdogTimestampMonotonic');
    const before = await last();
    await until('a watchdog ping arrives', async () => (await last()) !== before);
  };
  await nextPing();
  process.kill(machine.initPid, 'SIGSTOP');
  await delay(PING_MISSED_MS);
  process.kill(machine.initPid, 'SIGCONT');
  await nextPing();
  await nextPing();
  assert.equal(await property(machine, 'MainPID'), pid);
}

/** @type {readonly (readonly [string, (site: Site) => Promise<void>])[]} */
export const checks = [
  ['the single-server page works', (site) => followSingleServerPage(site.single)],
  ['that server recovers from a lost disk', (site) => restoreLostDisk(site.single)],
  ['that server is upgraded and rolled back', (site) => upgradeSingleServer(site.single)],
  ['that server turns on TLS', (site) => turnOnSingleServerTls(site.single)],
  ['the first commands start a working cluster', startThree],
  ['the journal has readable lines with priorities', readLog],
  ['nodes restart one at a time, and a stopped node passes verification', restartAndVerify],
  ['no publish fails while each machine reboots, the leader first', rebootEach],
  ['the cluster recovers after all machines are killed simultaneously', killAll],
  ['the watchdog restarts a leader that hangs, and no other node', watchdog],
  ['a node without data boots while its peers are down, then replaces its old member', loseData],
  ['an invalid setting leaves the node stopped, with an error in the journal', wrongSetting],
  ['a missing secret fails a reload, and blocks a start until it is restored', missingSecret],
  ['the admin token is rotated without a restart', renewToken],
  ['TLS is turned on', turnOnTls],
  ['the certificate is renewed without a restart, and an invalid key is ignored', renewCertificate],
  ['an encrypted secret works after a reboot', encryptSecret],
  ['systemd reports that the units are valid and hardened', hardening],
  ['every acknowledged message is delivered once and in order', nothingLost],
  ['a node keeps running after systemd misses one watchdog ping', busySystemd],
];
