#!/usr/bin/env node
/**
 * The entry point: loads the command, or reports that this Node.js is too old for it. It must itself run on old
 * versions, so it may import nothing that they lack. The build translates its syntax.
 */
import manifest from '../../package.json' with { type: 'json' };
import { exitCodes } from './exit-status.js';
import { hideStderr } from './output/mute.js';

const [required = ''] = /\d+/.exec(manifest.engines.node) ?? [];
// Bun and Deno also report a version of Node.js, which says little about their features.
const isNode = !process.versions.bun && !process.versions.deno;

if (isNode && Number.parseInt(process.versions.node, 10) < Number(required)) {
  const found = `this is ${process.versions.node}, ${process.execPath}`;
  process.stderr.write(`dlock: Node.js ${required} or later is needed; ${found}\n`);
  process.exitCode = exitCodes.internalError;
} else {
  hideStderr();
  void import('./main.js');
}
