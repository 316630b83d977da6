/**
 * How many attempts are sent together if the client may open a connection for each of them. More could use up the
 * connections that the server allows. With fewer, the last of many readers would not be served within a short `wait`.
 */
export const fewTogether = 4;
