import { createPublicKey, createSecretKey } from 'node:crypto';
import { BlockList, isIP } from 'node:net';
import {
  type CanActivate,
  type ExecutionContext,
  ForbiddenException,
  Inject,
  Injectable,
  type OnModuleInit,
  UnauthorizedException,
} from '@nestjs/common';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import { OPERATOR_OPTIONS, type OperatorJwtOptions, type OperatorOptions } from './operator.options.js';
import { type HttpResponse, RateLimit } from './rate-limit.js';

export interface OperatorRequest {
  /** Follows the HTTP adapter's own setting for trusted proxies. */
  ip?: string;
  /** The request's headers. */
  headers: {
    /** 'Bearer ' and the token. */
    authorization?: string;
  };
  /** Set by the guard. */
  operator?: {
    /** The token's claim `sub`. */
    user: string | undefined;
    /** The client's address. */
    address: string;
  };
}

type Claims = Record<string, unknown>;

const OPTIONS: OptionNames<OperatorOptions> = { allow: true, jwt: true, requestsPerMinute: true };
const JWT_OPTIONS: OptionNames<OperatorJwtOptions> = {
  secret: true,
  publicKey: true,
  jwksUrl: true,
  issuer: true,
  audience: true,
  roleClaim: true,
  role: true,
};
const REQUESTS_PER_MINUTE = 600;
const SECRET_BYTES_MIN = 32;
const CLOCK_SKEW_S = 30;
const ASYMMETRIC = ['ES256', 'ES384', 'ES512', 'RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'EdDSA'];

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIP(address) === 6 ? 'ipv6' : 'ipv4');

function allowlistOf(entries: readonly string[]): BlockList {
  const list = new BlockList();
  for (const entry of entries) {
    const [, address = '', prefix] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(entry) ?? [];
    const bits = isIP(address) === 6 ? 128 : 32;
    if (isIP(address) === 0 || Number(prefix) > bits)
      throw invalidArgument(`allow: '${entry}' is neither an address nor a network in CIDR form`);
    list.addSubnet(address, Number(prefix ?? bits), familyOf(address));
  }
  return list;
}

async function verifierOf({
  secret,
  publicKey,
  jwksUrl,
  issuer,
  audience = 'trilha',
}: OperatorJwtOptions): Promise<(token: string) => Promise<Claims>> {
  if ([secret, publicKey, jwksUrl].filter((key) => key !== undefined).length !== 1) {
    throw invalidArgument('jwt needs exactly one of secret, publicKey and jwksUrl');
  }
  if (secret !== undefined && Buffer.byteLength(secret) < SECRET_BYTES_MIN)
    throw invalidArgument(`jwt.secret must have at least ${SECRET_BYTES_MIN} bytes`);
  if (jwksUrl !== undefined && !(jwksUrl.startsWith('https://') && issuer))
    throw invalidArgument('jwt.jwksUrl must be an https URL, and needs jwt.issuer');
  if (!audience) throw invalidArgument('jwt.audience must not be empty');
  // jose is optional, so a bundler must not fail to resolve it before the error about bundling can appear.
  const jose = await import(/* webpackIgnore: true */ 'jose').catch((cause: unknown) => {
    const message = "the operator routes verify tokens with the package jose: run 'npm install jose'";
    throw new TrilhaError({ code: 'LIBRARY_MISSING', kind: 'unsupported', message }, { cause });
  });
  const rules = {
    issuer,
    audience,
    algorithms: secret === undefined ? ASYMMETRIC : ['HS256'],
    requiredClaims: ['exp'],
    clockTolerance: CLOCK_SKEW_S,
  };
  if (jwksUrl !== undefined) {
    const keys = jose.createRemoteJWKSet(new URL(jwksUrl));
    return async (token) => (await jose.jwtVerify(token, keys, rules)).payload;
  }
  const key =
    typeof publicKey === 'string'
      ? createPublicKey(publicKey)
      : (publicKey ?? createSecretKey(secret as string, 'utf8'));
  return async (token) => (await jose.jwtVerify(token, key, rules)).payload;
}

function rolesOf(claims: Claims, claim: string): unknown[] {
  const path = claim.startsWith('/')
    ? claim
        .slice(1)
        .split('/')
        .map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
    : [claim];
  const value = path.reduce<unknown>((parent, name) => (parent as Claims | undefined)?.[name], claims);
  return typeof value === 'string' && ['scope', 'scp'].includes(claim) ? value.split(' ') : [value].flat();
}

/** Admits a request from an allowed address, within its rate limit, with a valid token that has the operator's role. */
@Injectable()
export class PapelOperadorGuard implements CanActivate, OnModuleInit {
  readonly #jwt: OperatorJwtOptions;
  readonly #allowed: BlockList;
  readonly #requests: RateLimit;
  #verifier: ReturnType<typeof verifierOf> | undefined;

  static {
    acceptProxies(this);
  }

  constructor(@Inject(OPERATOR_OPTIONS) options: OperatorOptions) {
    refuseUnknownOptions('EventBusOperatorModule', options, OPTIONS);
    refuseUnknownOptions('jwt', options.jwt, JWT_OPTIONS);
    const { allow = [], requestsPerMinute = REQUESTS_PER_MINUTE } = options;
    if (!Number.isInteger(requestsPerMinute) || requestsPerMinute < 1)
      throw invalidArgument('requestsPerMinute must be an integer from 1');
    markTarget(this);
    this.#jwt = options.jwt;
    this.#allowed = allowlistOf(allow);
    this.#requests = new RateLimit(requestsPerMinute);
  }

  /** Wrong options stop the application at its start. */
  async onModuleInit(): Promise<void> {
    await (this.#verifier ??= verifierOf(this.#jwt));
  }

  /** Checks the address (403), the rate limit (429), the token (401) and its role (403), in that order. */
  async canActivate(context: ExecutionContext): Promise<boolean> {
    const request = context.switchToHttp().getRequest<OperatorRequest>();
    const response = context.switchToHttp().getResponse<HttpResponse>();
    const address = (request.ip ?? '').replace(/^::ffff:(?=\d+\.)/i, '');
    if (isIP(address) === 0 || !this.#allowed.check(address, familyOf(address))) throw new ForbiddenException();
    this.#requests.take(address, response);
    const verify = await (this.#verifier ??= verifierOf(this.#jwt));
    const token = /^bearer (\S+)$/i.exec(request.headers.authorization ?? '')?.[1];
    const claims = token === undefined ? undefined : await verify(token).catch(() => undefined);
    if (claims === undefined) {
      response.header('WWW-Authenticate', 'Bearer');
      throw new UnauthorizedException();
    }
    if (!rolesOf(claims, this.#jwt.roleClaim ?? 'role').includes(this.#jwt.role ?? 'admin'))
      throw new ForbiddenException();
    request.operator = { user: typeof claims.sub === 'string' ? claims.sub : undefined, address };
    return true;
  }
}
