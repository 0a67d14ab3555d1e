// Passes requests to the C library, which has the console's files, routes and access rules.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Logger } from '@nestjs/common';
import type { Session } from '../session/session.js';
import { parsedBody, takeBody } from './body.js';
import { type ConsoleOptions, callerArguments } from './options.js';
import { outboxArguments } from '../relay/outboxes.js';

const HEADERS = [
  'accept',
  'accept-language',
  'content-length',
  'content-type',
  'host',
  'if-none-match',
  'origin',
  'sec-fetch-site',
];
/** Running and waiting. While a database hangs, open tabs would otherwise queue requests without end. */
const REQUESTS_MAX = 64;
/** How the library answers an acceptable request for data that has no caller yet. */
const NEEDS_CALLER = 401;

interface ConsoleRequest {
  method: string | undefined;
  mount: string;
  path: string;
  query: string;
  headers: string[][];
  body?: string;
}

export interface Answer {
  status: number;
  headers: Record<string, string>;
  body: string;
  views?: { source: string; action: string }[];
}

/** Express extends Node's request, and Fastify wraps it. */
export type HostRequest = IncomingMessage & { raw?: IncomingMessage; ip?: string };

const problem = (status: number, members: object = {}): Answer => ({
  status,
  headers: { 'Content-Type': 'application/problem+json', 'Cache-Control': 'no-store' },
  body: JSON.stringify({ type: 'about:blank', status, ...members }),
});

function send(response: ServerResponse, { status, headers, body }: Answer): void {
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  response.statusCode = status;
  response.end(body);
}

type Next = (error?: unknown) => void;

export class Mount {
  /** Matches the start of the console's paths. It is known once the application initialises. */
  base: RegExp | undefined;
  private readonly screened = new WeakMap<IncomingMessage, ConsoleRequest>();
  private readonly logger = new Logger('TrilhaConsole');
  private unanswered = 0;

  constructor(
    private readonly session: Session,
    readonly options: ConsoleOptions,
  ) {}

  /** Middleware that refuses a foreign origin or an oversized body at once, and reads the body before any parser can. */
  readonly screenApi = (raw: IncomingMessage, response: ServerResponse, next: Next): void => {
    const request = this.describe(raw);
    if (!request?.path.startsWith('/api/')) return next();
    this.screen(raw, request)
      .then((answer) => (answer.status === NEEDS_CALLER ? next() : send(response, answer)))
      .catch(next);
  };

  /** Middleware, and no controller, because a global guard would keep the page from loading and asking for a token. */
  readonly serveFiles = (raw: IncomingMessage, response: ServerResponse, next: Next): void => {
    const request = this.describe(raw);
    const { loginUrl } = this.options;
    if (request === undefined || !/^(\/?$|\/console(\/|$))/.test(request.path)) return next();
    if (request.path === '/console/login')
      return send(response, { status: 303, headers: { Location: loginUrl ?? './' }, body: '' });
    this.call({ ...request, hasLogin: loginUrl !== undefined })
      .then((answer) => send(response, answer))
      .catch(next);
  };

  /** Call it only for a request that the guards have let in. */
  async answerApi(host: HostRequest): Promise<Answer> {
    const request = this.screened.get(host.raw ?? host);
    if (request === undefined) return problem(404);
    const access = await this.options.access(host);
    if (!access) return problem(403);
    if (this.unanswered >= REQUESTS_MAX)
      return problem(503, { code: 'OUTBOX_BUSY', detail: 'too many requests are waiting for outboxes; retry later' });
    this.unanswered++;
    try {
      const outboxes = outboxArguments(this.session, this.options.outboxes);
      const address = host.ip;
      const answer = await this.call({ ...request, ...callerArguments(access), address, outboxes, host: 'node' });
      for (const { source, action } of answer.views ?? [])
        this.logger.log(
          `${JSON.stringify(access.user)} at ${address} viewed all tenants of ${source} in the console (${action})`,
        );
      return answer;
    } finally {
      this.unanswered--;
    }
  }

  private async screen(raw: IncomingMessage, request: ConsoleRequest): Promise<Answer> {
    this.screened.set(raw, request);
    const byHeaders = await this.call(request);
    if (byHeaders.status !== NEEDS_CALLER || raw.method !== 'POST') return byHeaders;
    request.body = raw.readableEnded ? parsedBody(raw) : await takeBody(raw);
    return await this.call(request);
  }

  private describe(raw: IncomingMessage): ConsoleRequest | undefined {
    const url = raw.url ?? '';
    const mount = this.base?.exec(url)?.[0];
    if (mount === undefined) return undefined;
    const [path, ...query] = url.slice(mount.length).split('?');
    const headers = HEADERS.filter((name) => raw.headers[name] !== undefined).map((name) => [
      name,
      String(raw.headers[name]),
    ]);
    return { method: raw.method, mount, path, query: query.join('?'), headers };
  }

  private async call(request: object): Promise<Answer> {
    return (await this.session.job('answerConsole', request)) as Answer;
  }
}
