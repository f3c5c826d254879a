# Fails if a locked library has a known vulnerability. See docs/internals/releasing.md#dependencies.
name: Audit

on:
  schedule:
    - cron: '41 5 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      # pnpm 10 calls an audit endpoint that npm has retired, and a newer pnpm would switch to the pinned version.
      - run: npm pkg delete packageManager
      # The bundled libraries are development dependencies, so --prod would miss them.
      - run: npx --yes pnpm@12 audit --audit-level moderate
