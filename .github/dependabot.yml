# Users cannot update the libraries that RRMQ bundles. See docs/internals/releasing.md#dependencies.
version: 2
updates:
  - package-ecosystem: npm
    directories: ['/', '/site']
    schedule:
      interval: weekly
    # Most malicious releases are withdrawn within days. Security updates do not wait.
    cooldown:
      default-days: 7
    groups:
      compatible:
        update-types: [minor, patch]
    # The next major versions do not support Node.js 20.
    ignore:
      - { dependency-name: '@types/node', update-types: ['version-update:semver-major'] }
      - { dependency-name: commander, update-types: ['version-update:semver-major'] }
      - { dependency-name: got, update-types: ['version-update:semver-major'] }
      - { dependency-name: pg-boss, update-types: ['version-update:semver-major'] }
      - { dependency-name: sqs-consumer, update-types: ['version-update:semver-major'] }
      - { dependency-name: tsup, update-types: ['version-update:semver-major'] }
      - { dependency-name: kysely, versions: ['>=0.29'] }

  # The server's wheel pins its version of Node.js.
  - package-ecosystem: pip
    directory: /packages/python/server
    versioning-strategy: increase
    schedule:
      interval: weekly

  - package-ecosystem: docker
    directory: /deploy
    schedule:
      interval: weekly

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
