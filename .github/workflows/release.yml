# Publishes the tag that `pnpm release` has created. docs/internals/releasing.md describes the one-time setup.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+*']

permissions:
  contents: read

concurrency: release

env:
  TURBO_TELEMETRY_DISABLED: '1'

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  platforms:
    uses: ./.github/workflows/platforms.yml

  # This job runs the build tools, and has no credentials. The jobs that publish start only after it has succeeded.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: '3.13'
      - id: pages
        uses: actions/configure-pages@v6
      - run: npm install --global pnpm@10.34.9 && pnpm install --frozen-lockfile
      - run: pnpm release "${GITHUB_REF_NAME#v}"
      - run: node scripts/release/wheel.mjs
      - run: pnpm docs:site --base "$BASE" --repository "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: out/release
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site/dist
          # By default the artifact expires after a day, and a later rerun of a failed job could not deploy it.
          retention-days: 30

  # This job uses trusted publishing, which cannot create a package. A maintainer first publishes placeholders.
  npm:
    needs: [ci, platforms, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: out/release
      - run: node scripts/release/publish.mjs

  # Nothing else is published until npm has accepted every package. The server goes before the SDK, whose extra needs it.
  pypi-server:
    needs: npm
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # PyPI allows only one pending publisher for each workflow and environment.
    environment: release-server
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: python/rrmq_server
          skip-existing: true

  pypi:
    needs: pypi-server
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          packages-dir: python/rrmq
          skip-existing: true

  image:
    needs: pypi
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    environment: release
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      # A release also gets the tags `major.minor` and `latest`, but a prerelease does not.
      - id: metadata
        uses: docker/metadata-action@v6
        with:
          images: ghcr.io/${{ github.repository }}
          tags: |
            type=semver,pattern={{version}}
            type=semver,pattern={{major}}.{{minor}}
      - uses: docker/build-push-action@v7
        with:
          context: .
          file: deploy/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ steps.metadata.outputs.tags }}
          labels: ${{ steps.metadata.outputs.labels }}

  # The site tells readers to install the packages, so it goes last. A prerelease leaves the site unchanged.
  site:
    needs: image
    if: ${{ !contains(github.ref_name, '-') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    permissions:
      pages: write
      id-token: write
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
