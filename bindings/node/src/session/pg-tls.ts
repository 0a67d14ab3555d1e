// Turns the member `ssl` of pg's configuration into libpq's parameters.
import { createPrivateKey } from 'node:crypto';
import { isIP } from 'node:net';
import tls from 'node:tls';
import { invalidArgument } from '../foundation/errors.js';
import { pemFile } from './pem-files.js';

/** @internal */
export type Parameters = Record<string, string | undefined>;

/** @internal Stands for `checkServerIdentity` where a connection string asks to check only the certificate's chain. */
export const ANY_HOST = (): undefined => undefined;

/** `require` is Sequelize's, and means nothing to `pg`. */
const MEMBERS = [
  'ca',
  'cert',
  'key',
  'passphrase',
  'crl',
  'rejectUnauthorized',
  'servername',
  'minVersion',
  'maxVersion',
  'require',
];
/** Keeps libpq from the files of PGSSLROOTCERT and ~/.postgresql, which `pg` does not read. */
const NO_FILE = '/dev/null/absent';

function pemOf(member: string, given: unknown, label: string): string {
  const texts = [given]
    .flat()
    .map((each) => (ArrayBuffer.isView(each) ? Buffer.from(each as Uint8Array).toString() : each));
  const begins = new RegExp(`^-----BEGIN [A-Z0-9 ]*${label}-----\\s*$`, 'm');
  if (texts.length > 0 && texts.every((text) => typeof text === 'string' && begins.test(text))) return texts.join('\n');
  throw invalidArgument(
    `store.ssl.${member} must be PEM text with line breaks, or a Buffer of it: pass the file's content, not its path`,
  );
}

/** The authorities that Node trusts, which may differ from the system's. */
function defaultRoots(): string {
  if (`${process.execArgv.join(' ')} ${process.env.NODE_OPTIONS}`.includes('--use-openssl-ca')) return 'system';
  return pemFile('ssl', tls.getCACertificates().join('\n'));
}

function clientIdentity({ cert, key, passphrase }: Record<string, unknown>): Parameters {
  if (!cert && !key) return { sslcert: NO_FILE };
  const [chain, pem] = [pemOf('cert', cert, 'CERTIFICATE'), pemOf('key', key, 'PRIVATE KEY')];
  let plain: string;
  try {
    const opened = createPrivateKey({ key: pem, passphrase: passphrase as string | undefined });
    plain = opened.export({ type: 'pkcs8', format: 'pem' }) as string;
  } catch {
    throw invalidArgument('store.ssl.key cannot be read: check the key, and store.ssl.passphrase');
  }
  return { sslcert: pemFile('ssl.cert', chain), sslkey: pemFile('ssl.key', plain) };
}

/** libpq goes on without a list that it cannot read. */
function revocationList(given: unknown): string {
  const crl = pemOf('crl', given, 'CRL');
  try {
    tls.createSecureContext({ crl: given as string });
  } catch {
    throw invalidArgument('store.ssl.crl cannot be read: give a revocation list in PEM form');
  }
  return pemFile('ssl.crl', crl);
}

function fromEnvironment(): unknown {
  const mode = process.env.PGSSLMODE ?? '';
  return mode === 'no-verify' ? mode : ['prefer', 'require', 'verify-ca', 'verify-full'].includes(mode);
}

function optionsOf(ssl: unknown): Record<string, unknown> {
  if (ssl === true || ssl === 'true') return {};
  if (ssl === 'no-verify') return { rejectUnauthorized: false };
  if (typeof ssl !== 'object') throw invalidArgument("store.ssl must be true, false, 'no-verify' or an object");
  for (const [name, value] of Object.entries(ssl as object))
    if (value !== undefined && value !== ANY_HOST && !MEMBERS.includes(name))
      throw invalidArgument(
        `store.ssl.${name} cannot be applied to Trilha's connections: remove it, or give store a connection string`,
      );
  return ssl as Record<string, unknown>;
}

/** @internal `ssl` is the member of pg's configuration. The result may name another host. */
export function tlsParameters(given: unknown, host: string): Parameters {
  const ssl = given === undefined ? fromEnvironment() : given;
  if (!ssl) return { sslmode: 'disable', sslrootcert: NO_FILE };
  const options = optionsOf(ssl);
  if (host.startsWith('/'))
    throw invalidArgument('store.ssl needs a TCP connection, but store.host is a socket: remove one');
  const { ca, crl, servername, minVersion = tls.DEFAULT_MIN_VERSION, maxVersion } = options;
  const verifies = Object.hasOwn(options, 'rejectUnauthorized')
    ? options.rejectUnauthorized !== false
    : process.env.NODE_TLS_REJECT_UNAUTHORIZED !== '0';
  const common = {
    ...clientIdentity(options),
    ssl_min_protocol_version: minVersion as string,
    ssl_max_protocol_version: maxVersion as string | undefined,
    // `pg` uses `servername` only with an address.
    ...(servername && isIP(host) ? { host: servername as string, hostaddr: host } : {}),
  };
  if (!verifies) return { ...common, sslmode: 'require', sslrootcert: NO_FILE };
  return {
    ...common,
    sslmode: options.checkServerIdentity === ANY_HOST ? 'verify-ca' : 'verify-full',
    sslrootcert: ca ? pemFile('ssl.ca', pemOf('ca', ca, 'CERTIFICATE')) : defaultRoots(),
    sslcrl: crl ? revocationList(crl) : NO_FILE,
  };
}
