name: CI

on:
  push:
    # The release workflow calls this one for a tag.
    branches: ['**']
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [required, integration, engine, cluster, ecosystem, power]
    # .ci/run installs Debian packages as root. The tests kill processes, which --init then reaps.
    container:
      image: node:20-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade test builds the latest release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        if: matrix.part == 'ecosystem'
        with:
          go-version: '1.26'
          cache: false
      # .ci/run installs the oldest and the newest supported Python with micromamba.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The checkout belongs to the runner's user, but the container runs as root.
      - run: git config --system --add safe.directory '*'
      - run: .ci/run ${{ matrix.part }}

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache: false
      - run: go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
