/**
 * The sockets of SQL connections. Dlock opens them itself, so that it can negotiate TLS and close them in any state.
 */
import { Socket } from 'node:net';

/** A socket that is not connected yet. It does not keep the process alive, and its errors do not end it. */
export function createSocket(): Socket {
  return new Socket().unref().on('error', () => {});
}

/** Resolves to the first bytes from the server, once they are complete. The socket is then paused. */
export function firstBytes(
  socket: Socket,
  isComplete: (bytes: Buffer) => boolean,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let bytes = Buffer.alloc(0);
    const onClose = () =>
      reject(
        Object.assign(new Error('the server has closed the connection'), { code: 'ECONNRESET' }),
      );
    const onData = (piece: Buffer) => {
      bytes = Buffer.concat([bytes, piece]);
      if (!isComplete(bytes)) return;
      socket.pause().off('data', onData).off('error', reject).off('close', onClose);
      resolve(bytes);
    };
    socket.on('data', onData).on('error', reject).on('close', onClose);
  });
}

/** Resolves once the socket is closed, with or without an error. */
export async function closed(socket: Socket): Promise<void> {
  if (!socket.destroyed) await new Promise((resolve) => socket.once('close', resolve));
}
