/**
 * Runs scripts in a real Lua 5.4, as Dragonfly and Garnet do, and sends their commands to a real Redis.
 *
 * Scripts run one at a time, so they are atomic as long as all stores use the same interpreter. As in Dragonfly, TIME
 * counts whole milliseconds. Servers differ in how they write a float, so this interpreter refuses every float in a
 * command or a reply.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createInterface } from 'node:readline';
import { provide } from './servers/install.js';

/** Reads a Lua expression from each line of its input, and writes each message as a line of JSON. */
const host = String.raw`
unpack = table.unpack
local function json(value)
  if type(value) == 'table' then
    local items = {}
    for index, item in ipairs(value) do items[index] = json(item) end
    return '[' .. table.concat(items, ',') .. ']'
  end
  if type(value) == 'string' then
    return '"' .. value:gsub('[%c"\\]', function(char) return ('\\u%04x'):format(char:byte()) end) .. '"'
  end
  if math.type(value) == 'float' then error('the script passes on the float ' .. value) end
  return value and tostring(value) or 'null'
end
local function write(...) io.write(json({...}), '\n'):flush() end
local function read() return load('return ' .. (io.read() or 'os.exit()'))() end
local function ask(...) write(...) return read() end
redis = {}
function redis.sha1hex(text) return ask('hash', text) end
function redis.pcall(...) return ask('command', ...) end
function redis.call(...)
  local reply = redis.pcall(...)
  if type(reply) == 'table' and reply.err then error(reply.err, 0) end
  return reply
end
while true do
  local script
  script, KEYS, ARGV = unpack(read())
  local ok, reason = pcall(function() write('reply', assert(load(script))()) end)
  if not ok then write('error', reason) end
end`;

function inLua(value: unknown): string {
  if (value instanceof Error) return `{err = ${inLua(value.message)}}`;
  if (Array.isArray(value)) return `{${value.map(inLua)}}`;
  if (typeof value !== 'string') return `${value ?? false}`;
  return `"${[...Buffer.from(value)].map((byte) => `\\${byte}`).join('')}"`;
}

/** @param send sends a command to Redis, and resolves to its reply in the form of RESP2. */
export async function startLua54(send: (words: string[]) => Promise<unknown>) {
  await provide({ program: 'lua5.4', debianPackage: 'lua5.4' });
  const lua = spawn('lua5.4', ['-e', host], { stdio: ['pipe', 'pipe', 'inherit'] });
  const lines = createInterface({ input: lua.stdout })[Symbol.asyncIterator]();

  async function command(words: string[]): Promise<unknown> {
    const reply = await send(words).catch((error) => error);
    if (words[0] !== 'TIME') return reply;
    const [seconds, micros] = reply as string[];
    return [seconds, `${Number(micros) - (Number(micros) % 1_000)}`];
  }

  async function run(request: unknown): Promise<unknown> {
    for (let answer = request; ;) {
      lua.stdin.write(`${inLua(answer)}\n`);
      const [kind, ...values] = JSON.parse((await lines.next()).value ?? '');
      if (kind === 'reply') return values[0] ?? null;
      if (kind === 'error') throw new Error(values[0]);
      if (kind === 'hash') answer = createHash('sha1').update(values[0]).digest('hex');
      else answer = await command(values.map(String));
    }
  }

  let previous: Promise<unknown> = Promise.resolve();
  return {
    evaluate(script: string, keys: string[], args: string[]): Promise<unknown> {
      const reply = previous.then(() => run([script, keys, args]));
      previous = reply.catch(() => {});
      return reply;
    },
    async stop() {
      await previous;
      lua.stdin.end();
    },
  };
}
