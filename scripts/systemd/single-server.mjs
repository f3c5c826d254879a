/** Follows docs/operate/single-server.md on an empty machine, with an S3 server and a webhook on its loopback. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from './image.mjs';
import { until } from './machines.mjs';
import { readScripts } from './page.mjs';

/** @import { Machine } from './machines.mjs' */

const WEBHOOK = `http.createServer((request, response) => {
  request.on("data", (data) => fs.appendFileSync("/srv/notices", data));
  request.on("end", () => response.end());
}).listen(9000, "127.0.0.1")`;

const AS_ADMIN = 'export RRMQ_TOKEN="$(cat /etc/credstore/rrmq.admin-token)"';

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
  const page = readScripts('single-server.md')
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
