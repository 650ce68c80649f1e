// The last step of a build: the workflow code as one script (see worker/workflow-bundle.ts), and
// the command line in fewer files.
import { writeWorkflowBundle } from '../dist/worker/workflow-bundle.js';
import { writeCommandBundles } from './command-bundles.mjs';

await writeWorkflowBundle();
await writeCommandBundles();
