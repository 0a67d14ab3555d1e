import { HttpException, HttpStatus } from '@nestjs/common';

const WINDOW_MS = 60_000;
const CLIENTS_MAX = 10_000;

/** What the responses of Express and Fastify have in common. */
export interface HttpResponse {
  /** Sets a header of the response. */
  header(name: string, value: string): unknown;
}

/** Allows each client a number of requests in the minute that begins with its first one. */
export class RateLimit {
  readonly #perMinute: number;
  /** In order of their end. */
  readonly #windows = new Map<string, { endsAt: number; count: number }>();

  constructor(perMinute: number) {
    this.#perMinute = perMinute;
  }

  /** Counts a request, or refuses it with 429 and Retry-After. */
  take(client: string, response: HttpResponse): void {
    const now = performance.now();
    for (const [other, { endsAt }] of this.#windows) {
      if (endsAt > now && this.#windows.size <= CLIENTS_MAX) break;
      this.#windows.delete(other);
    }
    const window = this.#windows.getOrInsert(client, { endsAt: now + WINDOW_MS, count: 0 });
    if (++window.count <= this.#perMinute) return;
    response.header('Retry-After', String(Math.ceil((window.endsAt - now) / 1000)));
    throw new HttpException('Too Many Requests', HttpStatus.TOO_MANY_REQUESTS);
  }
}
