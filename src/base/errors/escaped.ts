/** Escapes the characters with which a name or a path could move the cursor, reorder or fake a line, or pass for another. */

/** Includes the invisible format characters, except for the joiners, which emoji and several scripts need. */
const controls = /(?!\p{Join_Control})[\p{Cc}\p{Cf}\u2028\u2029]/gu;

/** The text in one line. The escapes are those of JSON, so escaped JSON keeps its meaning. */
export function escaped(text: string): string {
  const inHex = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replace(controls, (control) =>
    control < ' ' ? JSON.stringify(control).slice(1, -1) : control.split('').map(inHex).join(''),
  );
}

/** The statement in the error for a missing table. It is known by its form, since other messages quote that error. */
const statement = /(\nCREATE TABLE [!-~]+ \((?:\n {2}[ -~]+)+\n\))/;

/** Like `escaped`, but a CREATE TABLE statement keeps its lines, so that the reader can copy it. */
export function escapedMessage(message: string): string {
  return message
    .split(statement)
    .map((part, index) => (index % 2 === 0 ? escaped(part) : part))
    .join('');
}

/** Like `escapedMessage`, but each frame keeps its line. */
export function escapedStack(stack: string): string {
  return stack
    .split(/\n(?= +at )/)
    .map(escapedMessage)
    .join('\n');
}
