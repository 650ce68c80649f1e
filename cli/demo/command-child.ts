/** Runs the command line as a child of the demo. It ends if the demo is killed. */
import { whenDemoIsGone } from './demo-gone.ts';

whenDemoIsGone(() => process.kill(process.pid, 'SIGKILL'));
// The listener must not keep a command alive that has ended.
process.channel?.unref();

await import(new URL('../../../bin/quorumshift.mjs', import.meta.url).href);
