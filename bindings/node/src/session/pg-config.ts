// Turns pg's configuration object into a connection string with the same meaning. Where `pg` and libpq have different
// defaults, the string names that of `pg`.
import { readFileSync } from 'node:fs';
import { invalidArgument } from '../foundation/errors.js';
import type { PasswordProvider } from './password.js';
import { ANY_HOST, type Parameters, tlsParameters } from './pg-tls.js';

/**
 * The configuration of a Pool or Client of `pg`. A missing member has pg's default, such as the variable PGHOST.
 * The settings of pg's own pool are allowed, and a member that Trilha cannot apply is refused.
 */
export interface PgConfig {
  /** As in `pg`, it overrides the other members, and `sslmode=require` verifies the server. */
  connectionString?: string;
  /** A host name, an address, or the folder of a socket. */
  host?: string;
  /** Default: PGPORT, or 5432. */
  port?: number | string;
  /** The login. */
  user?: string;
  /** A function is called before each new connection. */
  password?: string | (() => string | Promise<string>);
  /** Default: PGDATABASE, or the login's name. */
  database?: string;
  /** True, or Node's TLS options `ca`, `cert`, `key`, `passphrase`, `crl`, `rejectUnauthorized`, `servername`, `minVersion` and `maxVersion`. */
  ssl?: boolean | 'no-verify' | object;
}

type Members = Record<string, unknown>;

/** They shape the application's own pool and queries. Trilha has its own connections, deadlines and parsers. */
const OF_THE_APPLICATION = [
  ...[
    'max',
    'min',
    'poolSize',
    'idleTimeoutMillis',
    'allowExitOnIdle',
    'maxUses',
    'maxLifetimeSeconds',
    'log',
    'Promise',
  ],
  ...['types', 'binary', 'pipeline', 'query_timeout'],
];
const SETTINGS = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout'];
const PASSED_ON = ['fallback_application_name', 'sslnegotiation'];
const APPLIED = [
  ...['connectionString', 'host', 'port', 'user', 'password', 'database', 'ssl', 'options', 'application_name'],
  ...['connectionTimeoutMillis', 'keepAlive', 'keepAliveInitialDelayMillis', 'client_encoding'],
  'enableChannelBinding', // libpq binds whenever the server offers it
];
/** Parameters of a connection string that `pg` ignores, and that only make Trilha's connections stricter or work at all. */
const OF_LIBPQ = ['channel_binding', 'target_session_attrs', 'connect_timeout', 'pgbouncer'];
const OF_OTHER_CLIENTS = ['schema', 'connection_limit', 'pool_timeout'];

function refuseOthers(members: Members, prefix: string, more: string[] = []): void {
  const known = [...OF_THE_APPLICATION, ...SETTINGS, ...PASSED_ON, ...APPLIED, ...more];
  for (const [name, value] of Object.entries(members))
    if (value !== undefined && !known.includes(name))
      throw invalidArgument(
        `${prefix}${name} cannot be applied to Trilha's connections: remove it, or give store a connection string`,
      );
}

function fileOf(name: string, path: string | undefined): string | undefined {
  try {
    return path ? readFileSync(path, 'utf8') : undefined;
  } catch (error) {
    throw invalidArgument(
      `the file of ${name} in store.connectionString cannot be read (${(error as Members).code as string})`,
    );
  }
}

/** Any of these parameters replaces the whole member `ssl`. */
function sslOf({ ssl, sslmode, sslrootcert, sslcert, sslkey, uselibpqcompat }: Parameters): unknown {
  if (!(sslmode || sslrootcert || sslcert || sslkey)) return ssl === '1' || (ssl === '0' ? false : ssl);
  if (sslmode === 'disable') return false;
  const files = {
    ca: fileOf('sslrootcert', sslrootcert),
    cert: fileOf('sslcert', sslcert),
    key: fileOf('sslkey', sslkey),
  };
  if (uselibpqcompat !== 'true') return sslmode === 'no-verify' ? { ...files, rejectUnauthorized: false } : files;
  if (sslmode === 'prefer' || (sslmode === 'require' && !files.ca)) return { ...files, rejectUnauthorized: false };
  const chainOnly = files.ca && (sslmode === 'require' || sslmode === 'verify-ca');
  return chainOnly ? { ...files, checkServerIdentity: ANY_HOST } : files;
}

function membersOf(text: string): Members {
  let url: URL, parts: string[];
  try {
    url = new URL(text.replace('@/', '@no-host.invalid/'));
    const host = url.hostname.replace(/^no-host\.invalid$|^\[|\]$/g, '');
    parts = [...[url.username, url.password, host].map(decodeURIComponent), decodeURI(url.pathname.slice(1))];
    if (!/^(postgres(ql)?|pg):$/.test(url.protocol)) throw new RangeError();
  } catch {
    throw invalidArgument("store.connectionString must be a 'postgresql://' URL, with a percent-encoded password");
  }
  const [user, password, host, database] = parts;
  const query: Parameters = Object.fromEntries(url.searchParams);
  const tls = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'uselibpqcompat'];
  refuseOthers(query, "store.connectionString's parameter ", [...tls, ...OF_LIBPQ, ...OF_OTHER_CLIENTS]);
  const ssl = sslOf(query);
  return {
    ...query,
    ...(ssl === undefined ? {} : { ssl }),
    user: query.user || user,
    password: query.password || password,
    host: query.host || host,
    port: query.port || url.port,
    database,
  };
}

function textOf(members: Members, name: string, variable?: string): string | undefined {
  const value = members[name] || (variable && process.env[variable]) || undefined;
  if (value === undefined || typeof value === 'string' || typeof value === 'number') return value?.toString();
  throw invalidArgument(`store.${name} must be a string or a number`);
}

function numberOf(members: Members, name: string, variable?: string): number | undefined {
  const text = textOf(members, name, variable);
  const value = text === undefined ? undefined : Number.parseInt(text, 10);
  if (value === undefined || value >= 0) return value;
  throw invalidArgument(`store.${name} must be a number that is not negative`);
}

function secondsOf(members: Members, name: string): string | undefined {
  const ms = numberOf(members, name);
  return ms ? String(Math.ceil(ms / 1000)) : undefined;
}

function sessionParameters(members: Members): Parameters {
  if (!/^utf-?8$/i.test(textOf(members, 'client_encoding') ?? 'utf8'))
    throw invalidArgument("store.client_encoding must be 'utf8', which Trilha's connections use");
  const settings = SETTINGS.flatMap((name) => (members[name] ? `-c ${name}=${numberOf(members, name)}` : []));
  const passed = [...PASSED_ON, ...OF_LIBPQ].map((name) => [name, textOf(members, name)] as const);
  return {
    ...Object.fromEntries(passed),
    options: [textOf(members, 'options', 'PGOPTIONS') ?? [], ...settings].flat().join(' ') || undefined,
    application_name: textOf(members, 'application_name', 'PGAPPNAME'),
    connect_timeout: secondsOf(members, 'connectionTimeoutMillis') ?? textOf(members, 'connect_timeout'),
    keepalives: members.keepAlive === false ? '0' : undefined,
    keepalives_idle: secondsOf(members, 'keepAliveInitialDelayMillis'),
    gssencmode: 'disable', // it would take the place of TLS, and of its verification
  };
}

/** @internal `hasPassword`: the bus has the option `password`. */
export function connectionStringOf(
  config: PgConfig,
  hasPassword = false,
): { url: string; password?: PasswordProvider } {
  refuseOthers(config as Members, 'store.');
  // A Pool's `options` hides its password.
  const given: Members = { ...config, password: config.password };
  const text = textOf(given, 'connectionString');
  const members = text === undefined ? given : { ...given, ...membersOf(text) };
  if (hasPassword && members.password)
    throw invalidArgument('store has a password, and so has the option password: remove one');
  const provider = typeof members.password === 'function' ? (members.password as () => string) : undefined;
  const password = provider || hasPassword ? undefined : textOf(members, 'password', 'PGPASSWORD');
  const user = textOf(members, 'user', 'PGUSER') ?? process.env[process.platform === 'win32' ? 'USERNAME' : 'USER'];
  if (!user) throw invalidArgument('store needs the member user, or the variable PGUSER');
  const address = textOf(members, 'host', 'PGHOST') ?? 'localhost';
  const { host = address, ...tls } = tlsParameters(members.ssl, address);
  const query = Object.entries({ ...sessionParameters(members), ...tls }).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(value)}`,
  );
  const login = [user, ...(password === undefined ? [] : [password])].map(encodeURIComponent).join(':');
  const server = `${/^[^/]*:/.test(host) ? `[${host}]` : encodeURIComponent(host)}:${numberOf(members, 'port', 'PGPORT') ?? 5432}`;
  const database = encodeURIComponent(textOf(members, 'database', 'PGDATABASE') ?? user);
  return {
    url: `postgresql://${login}@${server}/${database}?${query.join('&')}`,
    password: provider && (() => provider()),
  };
}

/** @internal Whether `store` is pg's configuration. A URL, an array or a promise is refused as any other wrong value is. */
export function isPgConfig(store: unknown): store is PgConfig {
  return Object.prototype.toString.call(store) === '[object Object]';
}
