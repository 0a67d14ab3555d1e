// A request's body as text, whichever parsers the application has.
import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';

const BODY_BYTES_MAX = 65_536;

/** Decoding replaces invalid bytes, so the prefix keeps such a body from passing as JSON. */
const textOf = (bytes: Buffer): string => (isUtf8(bytes) ? '' : '\uFFFD') + bytes.toString();

/** Stops just beyond the limit, which is enough for the library to refuse it. Later parsers see a request without a body. */
export function takeBody(request: IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let size = 0;
    const finish = (): void => {
      request.off('data', add).off('end', finish);
      for (const name of ['content-type', 'content-length', 'transfer-encoding']) delete request.headers[name];
      resolve(textOf(Buffer.concat(chunks)));
    };
    const add = (chunk: Buffer | string): void => {
      chunks.push(Buffer.from(chunk));
      size += Buffer.byteLength(chunk);
      if (size > BODY_BYTES_MAX) finish();
    };
    request.on('data', add).on('end', finish).on('error', reject);
  });
}

/** For a body that a parser has read before the console saw the request. */
export function parsedBody(request: IncomingMessage & { rawBody?: unknown; body?: unknown }): string {
  const body = request.rawBody ?? request.body;
  if (body === undefined || request.headers['content-length'] === '0') return '';
  if (Buffer.isBuffer(body)) return textOf(body);
  return typeof body === 'string' ? body : JSON.stringify(body);
}
