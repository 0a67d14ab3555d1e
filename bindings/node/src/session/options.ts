// The options of openBus(). To add one: declare it here, list it in BUS_OPTIONS, and read it in native/open.c.
import { type Diagnostic, LOG_LEVELS, type LogLevel } from '../foundation/diagnostics.js';
import type { TypeVersion } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions } from '../foundation/options.js';
import { hasTracer } from '../foundation/tracing.js';
import type { AroundDelivery, HandlerErrorHook } from '../handlers/delivery.js';
import { type KafkaSettings, kafkaSettings } from './kafka-settings.js';
import { toJobJson } from './native.js';
import { refuseIgnoredValues } from './option-values.js';
import type { PasswordProvider } from './password.js';
import { type PgConfig, connectionStringOf, isPgConfig } from './pg-config.js';

/** A folder or file of type versions (JSON or YAML), or a list of folders, files and type versions. */
export type TypeSource = string | URL | readonly (string | URL | TypeVersion)[];

/** Access to the archive of old events. Only a bucket, or an archive that was moved, needs it. */
export interface ArchiveOptions {
  /** A folder or 's3://BUCKET/PREFIX' in which to look for a file that is not where it was written. */
  location?: string;
  /** Of an S3-compatible server, such as 'https://minio.example:9000'. Default: Amazon S3. */
  endpoint?: string;
  /** The bucket's region. Default: 'us-east-1'. */
  region?: string;
  /** The id of the key that signs requests to the bucket. */
  accessKeyId?: string;
  /** That key's secret. */
  secretAccessKey?: string;
  /** The token that comes with a temporary key. */
  sessionToken?: string;
  /** Instead of a key: a private file with the JSON of AWS's `credential_process`. It is read before every request. */
  credentialsFile?: string;
  /** Instead of a key: a program and its arguments that print this JSON. It runs again before the credentials expire. */
  credentialProcess?: readonly string[];
  /** PEM certificates to trust. Default: the system's. */
  caFile?: string;
  /** An 'http://' or 'https://' proxy for requests to the bucket. */
  proxy?: string;
  /** PEM certificates to trust for an 'https://' proxy. */
  proxyCaFile?: string;
}

/** @internal */
export const ARCHIVE_OPTIONS: OptionNames<ArchiveOptions> = {
  location: true,
  endpoint: true,
  region: true,
  accessKeyId: true,
  secretAccessKey: true,
  sessionToken: true,
  caFile: true,
  credentialsFile: true,
  credentialProcess: true,
  proxy: true,
  proxyCaFile: true,
};

export interface BusOptions {
  /**
   * 'sqlite:PATH', 'postgresql://…', or the configuration object of `pg`. Default: 'sqlite:trilha.db', but with
   * NODE_ENV=production an event log needs it. A member that is present but undefined is refused.
   */
  store?: string | PgConfig;
  /**
   * The PostgreSQL password, or a function that returns the current one. It also serves outboxes with the store's user,
   * host, port and database. For an outbox with another login, open a second bus with `eventLog: false`.
   */
  password?: string | PasswordProvider;
  /** False: the application has only outboxes, and `store` is their default database. Calls on the log fail with LOG_NOT_OPEN. */
  eventLog?: boolean;
  /** Where the redaction keys are: 'file:PATH', 'env:NAME' or 'credential:NAME'. A `hash` rule needs keys. */
  keyring?: string;
  /** The keyring's text, lines of 'kid:base64', in place of `keyring`. */
  keys?: string;
  /** Event types to register. Versions that are registered with the same content are left alone. */
  types?: TypeSource;
  /** Create or upgrade the store's tables. Default: false. */
  migrate?: boolean;
  /** The time limit of each call of a handler that has no `timeoutMs`; 0: none. Default: 30,000. A relay needs a limit, so with 0 give it one. */
  handlerTimeoutMs?: number;
  /**
   * How long close() waits for handlers and queued publishes, in milliseconds. Default: 10,000.
   *
   * In NestJS, consumers and relays get the first half, before any onModuleDestroy(), and their signals abort shortly
   * before it ends. That wait includes the events that their handlers publish in their own asynchronous context.
   * Subscribers run until the HTTP server has closed. onApplicationShutdown() then records their waiting events as dead
   * letters, which can take 10 s more on a slow store.
   */
  shutdownTimeoutMs?: number;
  /** Attempts before a dead letter becomes 'failed_permanent'. Default: 5. */
  maxAttempts?: number;
  /** Pending dead letters from which each further one logs a warning. Default: 100. */
  deadLetterAlertAt?: number;
  /** Unfinished publishes from which publicar() rejects with PUBLISH_QUEUE_FULL. Default: 10,000. */
  maxPendingPublishes?: number;
  /** The same for their size. Default: 64 MiB. */
  maxPendingPublishBytes?: number;
  /** Unfinished deliveries from which publicar() rejects with DELIVERY_BACKLOG_FULL. Default: 10,000. */
  maxPendingDeliveries?: number;
  /** The same for their size. Default: 64 MiB. */
  maxPendingDeliveryBytes?: number;
  /** How long a publish waits for the log's append lock (default 30,000), and `migrate` for its locks (600,000). */
  lockTimeoutMs?: number;
  /** How long another process's change to the registry may go unseen. Default: 1,000. */
  registryRefreshMs?: number;
  /** Who acts, for the audit trail. Default: 'unknown'. */
  user?: string;
  /** Receives the log records. Default: standard error, and Nest's logger in EventBusModule. */
  logger?: (diagnostic: Diagnostic) => void;
  /** The lowest level that is logged; 'info' adds a record for each publish, enqueue and delivery. Default: 'warn'. */
  logLevel?: LogLevel;
  /** Kafka between services. Default: the same as JSON in the variable TRILHA_KAFKA, or none. */
  kafka?: KafkaSettings;
  /** Credentials for an archive in a bucket. `AWS_*` variables are not read. */
  archive?: ArchiveOptions;
  /** Runs around each call of a subscriber's, consumer's or relay's handler, for example to enter a tenant's context. */
  aroundDelivery?: AroundDelivery;
  /** Called for every failed call of a handler, with the unredacted error. It is not awaited, and changes no outcome. */
  onHandlerError?: HandlerErrorHook;
  /** The default of subscribe()'s option. Set it to false if you keep transactions in an AsyncLocalStorage of your own. */
  inheritContext?: boolean;
  /** False: this instance starts no durable consumer, and leaves their events to other instances. Default: true. */
  consumers?: boolean;
  /** Acknowledge a publish before it is on disk. For tests only. */
  unsafeNoFsync?: boolean;
}

/** @internal What testBusOptions() adds to a bus. */
export interface TestSettings {
  isTest?: boolean;
  outboxUrl?: string;
  retryDelayMs?: number;
  now?: () => Date;
}

/** @internal The member of BusOptions that holds the TestSettings. A symbol, so that it is no option and survives a spread. */
export const TEST_SETTINGS = Symbol('test settings');

/** @internal */
export const BUS_OPTIONS: OptionNames<BusOptions> = {
  store: true,
  password: true,
  eventLog: true,
  keyring: true,
  keys: true,
  types: true,
  migrate: true,
  handlerTimeoutMs: true,
  shutdownTimeoutMs: true,
  maxAttempts: true,
  deadLetterAlertAt: true,
  maxPendingPublishes: true,
  maxPendingPublishBytes: true,
  maxPendingDeliveries: true,
  maxPendingDeliveryBytes: true,
  lockTimeoutMs: true,
  registryRefreshMs: true,
  user: true,
  logger: true,
  logLevel: true,
  kafka: true,
  archive: true,
  aroundDelivery: true,
  onHandlerError: true,
  inheritContext: true,
  consumers: true,
  unsafeNoFsync: true,
};

/** @internal */
export const DEFAULT_STORE = 'sqlite:trilha.db';

/** @internal */
export type OpenOptions = BusOptions & { store?: string };

/** @internal Replaces pg's configuration with a connection string. */
export function withConnectionString(options: BusOptions): OpenOptions {
  if (!isPgConfig(options?.store)) return options as OpenOptions;
  const { url, password = options.password } = connectionStringOf(options.store, Boolean(options.password));
  return { ...options, store: url, password };
}

function keyringArguments(options: BusOptions): Pick<BusOptions, 'keyring' | 'keys'> {
  // C cannot see the process.env of a worker thread or of a test runner's sandbox.
  const fromVariable =
    options.keys === undefined && String(options.keyring).startsWith('env:')
      ? process.env[String(options.keyring).slice('env:'.length)]
      : undefined;
  return fromVariable ? { keyring: undefined, keys: fromVariable } : { keyring: options.keyring, keys: options.keys };
}

/** @internal How the relays of a bus without a log find the erasure ledger. */
export function erasureArguments(options: BusOptions): object | undefined {
  if (options.eventLog !== false) return undefined;
  const { keyring, keys } = keyringArguments(options);
  if (!keyring && !keys && !process.env.TRILHA_ERASURE_LEDGER) return undefined;
  return {
    keyring: keyring ? String(keyring) : undefined,
    keys: keys ? String(keys) : undefined,
    ledger: process.env.TRILHA_ERASURE_LEDGER,
    logUrl: options.store,
  };
}

/** @internal Checks the options and returns those that the addon reads. */
export function openArguments(options: BusOptions): object {
  refuseUnknownOptions('openBus', options, BUS_OPTIONS);
  refuseIgnoredValues('openBus', options);
  refuseUnknownOptions('archive', options.archive ?? {}, ARCHIVE_OPTIONS);
  const level = LOG_LEVELS.indexOf(options.logLevel ?? 'warn');
  if (level < 0) throw invalidArgument(`logLevel must be one of ${LOG_LEVELS.join(', ')}`);
  for (const name of ['logger', 'aroundDelivery', 'onHandlerError'] as const)
    if (typeof (options[name] ?? Function) !== 'function') throw invalidArgument(`${name} must be a function`);
  for (const name of ['consumers', 'eventLog', 'inheritContext'] as const)
    if (typeof (options[name] ?? true) !== 'boolean') throw invalidArgument(`${name} must be true or false`);
  for (const name of ['types', 'kafka', 'archive'] as const)
    if (options.eventLog === false && options[name])
      throw invalidArgument(`${name} needs the event log: remove it, or eventLog: false`);
  if (options.password && !('store' in options))
    throw invalidArgument('password needs store: give the connection string of its login');
  if (!options.store && options.eventLog !== false && process.env.NODE_ENV === 'production')
    throw invalidArgument(
      "store is missing or empty, and with NODE_ENV=production it has no default, because a container loses its working directory: give 'postgresql://…', or 'sqlite:PATH' on a lasting disk. To keep the default file, give 'sqlite:trilha.db'",
    );
  if (Object.hasOwn(options, 'store') && !options.store) {
    throw invalidArgument(
      "store is undefined or empty: set the variable that it comes from, or leave the option out to use 'sqlite:trilha.db'",
    );
  }
  checkMilliseconds('shutdownTimeoutMs', options.shutdownTimeoutMs ?? 0);
  checkMilliseconds('handlerTimeoutMs', options.handlerTimeoutMs ?? 0);
  const { store, lockTimeoutMs, unsafeNoFsync } = options;
  const migrates = String([options.migrate].flat()[0]) === 'true' && options.eventLog !== false;
  return {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => /^(OTEL|TRILHA)_/.test(name))),
    ...(hasTracer() && { OTEL_TRACES_EXPORTER: 'none' }), // the application's tracer gets the spans
    ...options,
    ...keyringArguments(options),
    migration: migrates ? toJobJson({ store: store ?? DEFAULT_STORE, lockTimeoutMs, unsafeNoFsync }) : undefined,
    password: undefined,
    types: undefined,
    kafka: undefined,
    archive: undefined,
    TRILHA_KAFKA: kafkaSettings(options.kafka),
    logger: undefined,
    aroundDelivery: undefined,
    onHandlerError: undefined,
    level,
  };
}
