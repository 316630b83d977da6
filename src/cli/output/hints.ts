/** Adds advice to errors of servers that do not say what to do. */

const remedies: readonly [message: RegExp, remedy: string][] = [
  [
    /\bMOVED \d/,
    'this Redis is a node of a cluster: begin its URL with redis+cluster://, or rediss+cluster:// for TLS',
  ],
  [/\bREADONLY\b/, 'this Redis is a read-only replica: name its primary'],
  [/read-only transaction/, 'this PostgreSQL is a read-only standby: name its primary'],
  [
    /schema\(\) of dlock-js\/dynamodb/,
    'or by: aws dynamodb create-table --billing-mode PAY_PER_REQUEST --key-schema AttributeName=name,KeyType=HASH ' +
      '--attribute-definitions AttributeName=name,AttributeType=S --table-name NAME',
  ],
  [/unknown command .?HELLO/, 'a Redis before 6 needs an older client: npm install redis@5'],
];

export function withRemedy(message: string): string {
  const [, remedy] = remedies.find(([pattern]) => pattern.test(message)) ?? [];
  return remedy === undefined ? message : `${message} (${remedy})`;
}
