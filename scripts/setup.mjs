// Installs the dependencies and builds the programs before `npm start`.
import './check-node.mjs';
import { exitOnError, installDependencies, turbo } from './packing/commands.mjs';

exitOnError(() => {
  installDependencies();
  turbo(['build']);
});
