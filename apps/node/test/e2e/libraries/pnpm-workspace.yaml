# This folder is a workspace of its own, so that `npm start` and `npm test` do not install these libraries.
packages: []

confirmModulesPurge: false
updateNotifier: false
managePackageManagerVersions: false
