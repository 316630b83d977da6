/**
 * Ends the process of a test file that hangs. The runner's timeout applies only to single tests, and a failed test or hook
 * often leaves a socket open, which would keep the file alive forever.
 *
 * `--test-force-exit` is no substitute: it also ends a file that awaits something between two tests, and the later tests
 * then never run.
 */
import { subscribe } from 'node:diagnostics_channel';

const longestRun = 600_000;
/** After a failure, the file is ended if it reports nothing for this long. */
const longestSilence = 20_000;
let hasFailed = false;
let reported = 0;

function check() {
  const { bytesWritten } = process.stdout;
  if (hasFailed && bytesWritten === reported) end('after a failure');
  reported = bytesWritten;
}

function end(when) {
  const open = [...new Set(process.getActiveResourcesInfo())].join(', ');
  console.log(`This file was ended ${when}, so tests may be missing. Still open: ${open}`);
  process.exit(1);
}

// The runner loads this module, too.
if (process.env.NODE_TEST_CONTEXT) {
  // This channel misses failed `before` hooks and uncaught exceptions. After those, only the time limit ends the file.
  subscribe('tracing:node.test:error', () => {
    hasFailed = true;
  });
  setInterval(check, longestSilence).unref();
  setTimeout(end, longestRun, 'at its time limit').unref();
}
