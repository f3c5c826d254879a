#!/bin/busybox sh
# The guest's first process. It describes the data directory as the last power cut left it, and
# starts the server. If a command fails or the server exits, the kernel panics and QEMU exits.
set -e
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
depmod
modprobe -a virtio_pci virtio_blk virtio_net
ip link set lo up
ip address add 10.0.2.15/24 dev eth0
ip link set eth0 up

# Periodic writeback could save data that the server forgot to sync.
echo 0 >/proc/sys/vm/dirty_writeback_centisecs
mount -t ext4 /dev/vda /data

if [ -d /data/rrmq ]; then
  cd /data/rrmq
  stat -c 'guest: file %n %s' -- *
  # Each of LMDB's two header pages has the number of its transaction at byte 152.
  for at in 152 4248; do
    echo "guest: transaction $(od -A n -t u8 -j "$at" -N 8 state-1.mdb | tr -d ' ')"
  done
fi

# The test asks for a sync by sending a line to the console.
(while read -r _; do sync && echo 'guest: synced'; done) </dev/console &

# The kernel's command line sets `preload` for the control. Emulation needs a long election timeout.
# The test reaches the guest through a loopback port of the host, which the server takes for another machine.
LD_PRELOAD="${preload:-}" exec /bin/node /app/node_modules/.bin/rrmq-node \
  --peers 127.0.0.1:7001 --listen 0.0.0.0 --no-require-tokens --data-dir /data/rrmq --election-timeout-ms 1000
