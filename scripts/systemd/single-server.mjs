/** Follows docs/operate/single-server.md on an empty machine, with an S3 server and a webhook on its loopback. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from './image.mjs';
import { until } from './machines.mjs';
import { readSections, readSecurityBlock } from './page.mjs';
import { property } from './site.mjs';

/** @import { Machine } from './machines.mjs' */

const WEBHOOK = `http.createServer((request, response) => {
  request.on("data", (data) => fs.appendFileSync("/srv/notices", data));
  request.on("end", () => response.end());
}).listen(9000, "127.0.0.1")`;

const AS_ADMIN = 'export RRMQ_TOKEN="$(cat /etc/credstore/rrmq.admin-token)"';

const TLS_SECTION = 'Turn on TLS';
const UPGRADE_SECTION = 'Upgrade the server';

/** A comment that only the new release has, both in its unit and in its server. */
const NEW_RELEASE = 'the new release';

/** Builds the next release from the installed one. It keeps the version, as builds before 1.0 do. */
const PACK_NEW_RELEASE = `tar xzf rrmq.tgz
  echo '# ${NEW_RELEASE}' >> package/deploy/systemd/rrmq.service
  program="$(realpath "$(command -v rrmq-node)")"
  printf '\\n// ${NEW_RELEASE}\\n' >> "package/\${program#"$(npm root -g)"/rrmq/}"
  tar czf rrmq-new.tgz package
  rm -r package`;

const sections = readSections('single-server.md');

/** @param {Machine} machine */
async function startServices(machine) {
  copyFileSync(run('sh', '-c', 'command -v weed').trim(), join(machine.root, 'srv/weed'));
  const credentials = [{ accessKey: 'your-key-id', secretKey: 'your-secret' }];
  const identities = [{ name: 'rrmq', credentials, actions: ['Read', 'List', 'Write'] }];
  writeFileSync(join(machine.root, 'srv/s3.json'), JSON.stringify({ identities }));
  const flags = '-s3 -ip=127.0.0.1 -dir=/srv -s3.config=/srv/s3.json -volume.max=100';
  await machine.sh(`systemd-run /srv/weed server ${flags} -master.peers=none`);
  await machine.sh(`systemd-run node -e '${WEBHOOK}'`);
  await until('the bucket exists', () =>
    machine.sh(`curl -fs http://127.0.0.1:8333/healthz
      curl -fs -T /etc/hostname http://127.0.0.1:8888/buckets/acme-backups/ready`),
  );
}

/** @param {Machine} machine */
export async function followSingleServerPage(machine) {
  await startServices(machine);
  const page = [...sections]
    .filter(([heading]) => heading !== TLS_SECTION && heading !== UPGRADE_SECTION)
    .flatMap(([, blocks]) => blocks)
    .join('\n')
    .replaceAll('10.0.0.1', machine.ip)
    .replace(/(?<=RRMQ_ALERT_URL=).*/, 'http://127.0.0.1:9000')
    .replace(/^AWS_REGION=/m, 'AWS_ENDPOINT_URL=http://127.0.0.1:8333\n$&');
  assert.match(page, /AWS_ENDPOINT_URL/);
  // On a busy machine, the first backup can take longer than the page waits.
  const [setup = '', drill = ''] = page.split(/^(?=rrmq backup verify)/m);
  await machine.sh(setup);
  await until('the first backup is saved', () =>
    machine.sh("journalctl -u rrmq | grep 'Saved a backup'"),
  );
  assert.match(await machine.sh(drill), /^hello$/m);
  assert.match(await machine.sh('cat /srv/notices'), /This is a test/);
  await assert.rejects(machine.sh('rrmq topic ls'), /unauthorized/);
}

/** @param {Machine} machine */
export async function restoreLostDisk(machine) {
  const backup = await machine.sh('rrmq backup list --settings-file /etc/rrmq.env | cut -f 4');
  await machine.sh('systemctl stop rrmq; rm -r /var/lib/private/rrmq; systemctl start rrmq');
  await until('the empty start is reported', () =>
    machine.sh(`${AS_ADMIN}; rrmq problems | grep started-empty`),
  );
  await assert.rejects(machine.sh('rrmq topic ls'), /unauthorized/);

  await machine.sh(`systemctl stop rrmq
    mv /var/lib/private/rrmq /var/lib/private/rrmq.empty
    echo RRMQ_RESTORE_FROM=${backup} >> /etc/rrmq.env
    echo RRMQ_BACKUP_TO=/var/lib/rrmq-backups >> /etc/rrmq.env
    systemctl start rrmq
    curl -fs http://127.0.0.1:7001/readyz
    rrmq backup resume --token-file /etc/credstore/rrmq.admin-token
    sed -i /RRMQ_RESTORE_FROM/d /etc/rrmq.env
    systemctl restart rrmq`);
  assert.doesNotMatch(await machine.sh(`${AS_ADMIN}; rrmq problems`), /started-empty|restore-/);
  assert.match(await machine.sh('rrmq consume orders -n 1 --token-file app.token'), /hello/);
  await until('a backup is in the directory', () =>
    machine.sh('rrmq backup verify /var/lib/rrmq-backups'),
  );
}

/** Returns whether systemd's unit and the installed server are from the new release. @param {Machine} machine */
async function findNewParts(machine) {
  assert.equal(await property(machine, 'NeedDaemonReload'), 'no');
  const unit = await machine.sh('systemctl cat rrmq');
  const server = await machine.sh('cat "$(command -v rrmq-node)"');
  return { unit: unit.includes(NEW_RELEASE), server: server.includes(NEW_RELEASE) };
}

/** Upgrades, rolls back, upgrades again and finalizes. @param {Machine} machine */
export async function upgradeSingleServer(machine) {
  const blocks = sections.get(UPGRADE_SECTION) ?? [];
  assert.equal(blocks.length, 3);
  const [prepare = '', replace = '', finalize = ''] = blocks;
  await machine.sh(PACK_NEW_RELEASE);
  await machine.sh('rrmq publish orders survivor --token-file app.token');

  await machine.sh(`${prepare}\n${replace}`);
  assert.deepEqual(await findNewParts(machine), { unit: true, server: true });
  const pid = await property(machine, 'MainPID');
  await machine.sh(`grep -z '^RRMQ_HOLD_VERSION=current$' /proc/${pid}/environ`);
  await machine.sh('rrmq backup verify before-upgrade-*.backup');

  await machine.sh(`${AS_ADMIN}\n${replace.replace('rrmq-new.tgz', 'rrmq.tgz')}`);
  assert.deepEqual(await findNewParts(machine), { unit: false, server: false });

  await machine.sh(`${AS_ADMIN}\n${replace}\n${finalize}`);
  assert.deepEqual(await findNewParts(machine), { unit: true, server: true });
  assert.match(await machine.sh('rrmq consume orders -n 1 --token-file app.token'), /survivor/);
}

/** @param {Machine} machine */
export async function turnOnSingleServerTls(machine) {
  await machine.sh(readSecurityBlock('-keyout ca.key'));
  await machine.sh(readSecurityBlock('subjectAltName').replace(/IP:\S+/, `IP:${machine.ip}`));
  const script = (sections.get(TLS_SECTION) ?? []).join('\n').replaceAll('10.0.0.1', machine.ip);
  assert.match(await machine.sh(`${AS_ADMIN}\n${script}`), /^orders\b/m);
  await assert.rejects(machine.sh(`curl -fs http://${machine.ip}:7001/livez`));
}
