/**
 * Ends the process of a test file that has had a failure, and has then reported nothing for a while. A failed test or
 * hook often leaves a socket open, which would keep the file alive until its timeout.
 *
 * `--test-force-exit` is no substitute: it also ends a file that awaits something between two tests, and the later tests
 * then never run.
 */
const silence = 20_000;
let reported = 0;

function check() {
  const { bytesWritten } = process.stdout;
  // Node.js sets the exit code when it reports the first failure.
  if (process.exitCode && bytesWritten === reported) {
    const open = [...new Set(process.getActiveResourcesInfo())].join(', ');
    console.log(
      `This file was ended after a failure, so tests may be missing. Still open: ${open}`,
    );
    process.exit();
  }
  reported = bytesWritten;
}

// The runner loads this module, too.
if (process.env.NODE_TEST_CONTEXT) setInterval(check, silence).unref();
