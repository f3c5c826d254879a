# The site is a workspace of its own, so that `npm start` and `npm test` do not install its tools.
packages: []

# esbuild ships its binary as a per-platform package, so its install script is not needed.
ignoredBuiltDependencies:
  - esbuild

confirmModulesPurge: false
updateNotifier: false
managePackageManagerVersions: false
