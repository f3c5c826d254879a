# Runs the long tests with fresh seeds. docs/internals/testing.md describes how to reproduce a failure.
name: Nightly

on:
  schedule:
    # GitHub delays more of the runs that start on the hour.
    - cron: '23 2 * * *'
  workflow_dispatch:
    inputs:
      seed:
        description: The first seed, from 1 to 1000000000. By default, it is derived from the run's ID.
        type: string

permissions:
  contents: read

env:
  TURBO_TELEMETRY_DISABLED: '1'

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    # GitHub ends a job after 360 minutes.
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: Raft core
            run: RRMQ_SEED=$SEED RRMQ_SEEDS=2000 pnpm jest packages/raft/test/core/chaos.test.ts
          - name: Simulated clusters
            run: pnpm simulate --from "$SEED" --minutes 120
          - name: Simulated workflows
            run: pnpm simulate --workflows --from "$SEED" --minutes 120
          - name: Queue model and recorded logs
            run: |
              RRMQ_SEED=$SEED RRMQ_MODEL_RUNS=100 pnpm jest packages/queue/test/model.test.ts
              pnpm test:long recordings
              pnpm test:long former-rules
          - name: Generated requests
            run: |
              RRMQ_FUZZ_SEED=$SEED pnpm test:long requests
              RRMQ_GENERATED_SEED=$SEED RRMQ_GENERATED_RUNS=2000 pnpm jest packages/http-server/test/generated/
          - name: Generated handlers
            run: pnpm test:long handlers --seed "$SEED"
          - name: Generated workloads
            run: RRMQ_SEED=$SEED pnpm test:long problems
          - name: Mixed workload
            run: pnpm test:long mixed --seed "$SEED" --minutes 60
          - name: Leader kills
            run: for test in kills forwarding schedules flows steps; do RRMQ_CHAOS_SEED=$SEED pnpm test:long "$test"; done
          - name: Damaged files
            run: for test in healing salvage; do pnpm test:long "$test" --seed "$SEED"; done
          - name: Torture
            run: |
              pnpm bench torture --rounds 20
              pnpm bench torture --fault kill-any --load mixed --messages 1000000 --rounds 30 --consumers 6 --calm-seconds 0.25 --verify
              pnpm test:long bench
          - name: Upgrades
            run: RRMQ_TEST_UPGRADE=1 pnpm jest apps/node/test/e2e/upgrade{,-old-logs,-libraries,-rejoining}.test.ts
          # A rare bug takes hundreds of fresh seeds to find, so each of four jobs runs every fourth mutant.
          - { name: Mutants 1 of 4, shard: 1 }
          - { name: Mutants 2 of 4, shard: 2 }
          - { name: Mutants 3 of 4, shard: 3 }
          - { name: Mutants 4 of 4, shard: 4 }
    # The default shell would ignore a failure in the middle of a pipeline.
    defaults:
      run:
        shell: bash
    steps:
      - name: Choose the seed
        env:
          GIVEN_SEED: ${{ inputs.seed }}
        # A rerun keeps the run's ID, and therefore its seed.
        run: echo "SEED=${GIVEN_SEED:-$((GITHUB_RUN_ID % 1000000000 + 1))}" | tee -a "$GITHUB_ENV" "$GITHUB_STEP_SUMMARY"
      - uses: actions/checkout@v7
        with:
          # The upgrade test builds the latest release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - run: npm install --global pnpm@10.34.9 && pnpm install --frozen-lockfile && pnpm build
      - name: Run the test
        if: matrix.run
        run: ${{ matrix.run }}
      - name: Run the mutants
        if: matrix.shard
        env:
          SHARD: ${{ matrix.shard }}
        run: |
          names=$(node apps/simulator/dist/main.js mutants --list | awk -v shard="$SHARD" 'NR % 4 == shard % 4 { print $1 }' | paste -sd ,)
          pnpm test:long mutants --from "$SEED" --seeds 3000 --workers "$(nproc)" --only "$names"
