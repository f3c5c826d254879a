# Installs the tarballs and the wheels, and runs a first job with each, on the systems that the tests do not cover.
name: Platforms

on:
  push:
    branches: [main]
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

env:
  TURBO_TELEMETRY_DISABLED: '1'

jobs:
  # The tarballs are built on Linux, like those of a release.
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - run: npm install --global pnpm@10.34.9 && pnpm install --frozen-lockfile && pnpm pack:all
      - run: pnpm pack:python
      - uses: actions/upload-artifact@v7
        with:
          name: tarballs
          path: out/*.tgz
      - uses: actions/upload-artifact@v7
        with:
          name: wheels
          path: out/*.whl

  quick-start:
    needs: pack
    runs-on: ${{ matrix.os }}
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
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
          name: tarballs
          path: out
      - run: node scripts/test-quick-start.mjs

  wheels:
    needs: pack
    runs-on: ${{ matrix.os }}
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest, ubuntu-24.04-arm]
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/setup-python@v6
        with:
          python-version: '3.13'
      - uses: actions/download-artifact@v8
        with:
          name: wheels
          path: out
      - run: pip install --pre --no-index --no-deps --find-links out rrmq rrmq-server
      - run: pip install "rrmq[server]"
      - run: |
          rrmq-node --peers 127.0.0.1 --advertise 127.0.0.1 &
          python -c '
          import rrmq
          with rrmq.connect("http://127.0.0.1:7001") as client:
              client.topics.ensure("squares", retention=60)
              client.topic("squares").start(lambda job: job.body**2)
              assert client.topic("squares").publish_and_wait(7) == 49
          '
          rrmq status
          kill %1
