// The steps of a build that follow the compiler.
import { writeWorkflowBundle } from '../dist/worker/control/workflow-bundle.js';
import { writeCommandBundles } from './command-bundles.mjs';
import { writeHttpBundle } from './http-bundle.mjs';
import { writePlatformPackages } from './platform-packages.mjs';
import { removeStaleOutput } from './stale-output.mjs';

removeStaleOutput();
writePlatformPackages();
await writeWorkflowBundle();
await writeCommandBundles();
await writeHttpBundle();
