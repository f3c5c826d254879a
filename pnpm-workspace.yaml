packages:
  - packages/*
  - apps/*
  - examples

# One version of each dependency for the whole repository; packages say "catalog:".
# The root's package.json repeats its versions, because npm reads it for Git installs and does not support catalogs.
# Dependencies of published libraries use ranges. The lockfile pins them for this repository.
catalogMode: strict
catalog:
  # Requires Node.js 22, like `ai`. Only an example uses them, and its tests are skipped on Node.js 20.
  '@ai-sdk/openai': 4.0.149
  '@aws-sdk/client-s3': 3.1193.0
  '@aws-sdk/client-sns': 3.1183.0
  '@aws-sdk/client-sqs': 3.1193.0
  '@aws-sdk/credential-provider-node': 3.973.2
  '@aws-sdk/xml-builder': ^3.972.45
  '@dbos-inc/dbos-sdk': 5.3.0
  '@exodus/bytes': 1.16.0
  '@nats-io/jetstream': 3.4.0
  '@nats-io/transport-node': 3.4.0
  '@nestjs/common': 11.2.14
  '@nestjs/core': 11.2.14
  '@nestjs/cqrs': 11.0.3
  '@nestjs/platform-express': 11.2.14
  '@nestjs/testing': 11.2.14
  '@opentelemetry/api': 1.9.1
  '@opentelemetry/instrumentation-http': 0.223.3
  '@opentelemetry/sdk-trace-node': 2.12.2
  '@seriousme/openapi-schema-validator': 2.11.0
  '@smithy/core': 3.44.0
  '@smithy/node-http-handler': 4.14.2
  '@smithy/signature-v4': 5.7.6
  '@swc/core': 1.16.22
  '@types/cors': 2.8.19
  '@types/express': 5.0.6
  '@types/pg': 8.23.1
  ai: 7.1.30
  ajv: 8.20.0
  ajv-formats: 3.0.1
  axe-core: 4.14.1
  bullmq: 6.9.0
  commander: 14.0.3
  cors: ^2.8.6
  croner: ^11.2.0
  drizzle-orm: 0.45.4
  esbuild: 0.27.7
  eventsource-parser: 3.0.6
  express: ^5.3.0
  fast-check: 4.10.2
  fast-string-truncated-width: 3.0.2
  got: ^14.6.6
  helmet: ^8.3.0
  ioredis: 6.2.0
  # The last minor version that runs on Node.js 20.
  kysely: 0.28.21
  # Must be exact: the server bundles LMDB's JavaScript and loads the matching binary from the installed package.
  lmdb: 3.5.9
  nock: 14.0.10
  pg: 8.23.1
  # The last major version that runs on Node.js 20.
  pg-boss: 10.4.2
  picocolors: 1.1.1
  pino: ^10.4.0
  piscina: 5.4.0
  playwright-core: 1.66.1
  preact: 11.3.0
  prom-client: ^15.1.3
  reflect-metadata: 0.2.2
  rxjs: 7.8.2
  selfsigned: 5.5.0
  # The last major version that runs on Node.js 20.
  sqs-consumer: 14.2.8
  standardwebhooks: 1.4.2
  tsx: 4.23.18
  uplot: 1.6.32
  valibot: 1.6.0
  vitest: 4.1.12
  yaml: 2.9.1
  zod: ^4.6.7

# No install script of a dependency is needed: esbuild, lmdb, swc and turbo ship their
# binaries as per-platform packages.
onlyBuiltDependencies: []
ignoredBuiltDependencies:
  - '@parcel/watcher'
  - '@swc/core'
  - esbuild
  - lmdb
  - msgpackr-extract
  - unrs-resolver

# The tests of one package already use several processes, and a build must not replace the programs that they run.
workspaceConcurrency: 1

# Never stop and ask when node_modules was made by another pnpm or store.
confirmModulesPurge: false
updateNotifier: false

# `npx pnpm@X` is the version: never fetch another one because of packageManager.
managePackageManagerVersions: false
