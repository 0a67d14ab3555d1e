// The queues, for benchmarks outside this folder.
export { Logger, run, runMigrations } from 'graphile-worker';
export { default as pg } from 'pg';
export { PgBoss } from 'pg-boss';
