#!/bin/sh
# Builds deploy/Dockerfile without Docker or an image registry. Run `build-image.sh <folder>` as root from the repository
# root. Writes the image's files to <folder>/rootfs and its configuration to <folder>/image.json.
#
# The two base images are substitutes, cached in <folder>: a minimal Debian, and the same with Node.js from npm.
set -eu
folder=$1
buildah() { command buildah --root "$folder/storage" --runroot "$folder/run" "$@"; }
base() { sed -n "s/^FROM \($1:[^ ]*\).*/\1/p" deploy/Dockerfile; }
debian=$(base debian)
node=$(base node)
mkdir -p "$folder"

if ! buildah inspect --type image "$debian" >/dev/null 2>&1; then
  suite=${debian#debian:}
  mmdebstrap --quiet --variant=minbase --dpkgopt='path-exclude=/usr/share/doc/*' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
    "${suite%-slim}" "$folder/debian.tar"
  container=$(buildah from scratch)
  buildah add --quiet "$container" "$folder/debian.tar" /
  buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
  buildah commit --quiet --rm "$container" "$debian"
  rm "$folder/debian.tar"
fi

if ! buildah inspect --type image "$node" >/dev/null 2>&1; then
  major=${node#node:}
  binary=node-linux-$(node -p process.arch)
  npm install --silent --prefix "$folder/npm" "$binary@${major%%-*}" npm@11
  container=$(buildah from --pull-never "$debian")
  buildah run --isolation chroot "$container" sh -c 'apt-get -qq update && apt-get -qq install libatomic1'
  files=$(buildah mount "$container")
  mkdir -p "$files/usr/local/lib/node_modules"
  cp "$folder/npm/node_modules/$binary/bin/node" "$files/usr/local/bin/"
  cp "$folder/npm/node_modules/$binary/LICENSE" "$files/usr/local/"
  cp -r "$folder/npm/node_modules/npm" "$files/usr/local/lib/node_modules/"
  ln -s ../lib/node_modules/npm/bin/npm-cli.js "$files/usr/local/bin/npm"
  # Give the build this machine's npm registry and CA settings.
  if [ -n "${NODE_EXTRA_CA_CERTS:-}" ]; then
    cp "$NODE_EXTRA_CA_CERTS" "$files/etc/extra-ca.pem"
    buildah config --env NODE_EXTRA_CA_CERTS=/etc/extra-ca.pem "$container"
  fi
  buildah config --env "npm_config_registry=$(npm config get registry)" "$container"
  buildah commit --quiet --rm "$container" "$node"
  rm -r "$folder/npm"
fi

# Only the Docker image format supports HEALTHCHECK.
buildah build --isolation chroot --pull-never --format docker -f deploy/Dockerfile -t rrmq:local .
buildah inspect --type image rrmq:local >"$folder/image.json"
container=$(buildah from --pull-never rrmq:local)
rm -rf "$folder/rootfs"
cp -a "$(buildah mount "$container")" "$folder/rootfs"
buildah rm "$container" >/dev/null
buildah rmi rrmq:local >/dev/null
# Create mount points for the files that a container engine provides.
touch "$folder/rootfs/etc/hosts" "$folder/rootfs/etc/resolv.conf"
