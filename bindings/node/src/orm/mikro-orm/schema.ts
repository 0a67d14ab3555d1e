// MikroORM's schema update, and the migrations that it generates, drop every table that no entity has.
import { invalidArgument } from '../../foundation/errors.js';

type Pattern = string | RegExp;

interface Configured {
  config: {
    /** Version 6 drops no views, and has no `skipViews`. */
    get(name: 'schemaGenerator'): { ignoreSchema?: string[]; skipTables?: Pattern[]; skipViews?: Pattern[] };
  };
}

/** Only a pattern for the whole prefix also covers the tables of later releases. */
const coversPrefix = (patterns: Pattern[], schema: string): boolean =>
  patterns.some((pattern) => typeof pattern !== 'string' && `${schema}_later`.search(pattern) >= 0);

function missingSetting({ config }: Configured, onSqlite: boolean, schemas: string[]): string | undefined {
  const { ignoreSchema = [], skipTables = [], skipViews } = config.get('schemaGenerator');
  if (!onSqlite) {
    if (schemas.every((schema) => ignoreSchema.includes(schema))) return undefined;
    return `ignoreSchema: [${schemas.map((schema) => `'${schema}'`).join(', ')}]`;
  }
  const lists = Object.entries({ skipTables, ...(skipViews && { skipViews }) });
  if (lists.every(([, patterns]) => schemas.every((schema) => coversPrefix(patterns, schema)))) return undefined;
  return lists.map(([name]) => `${name}: [${schemas.map((schema) => `/^${schema}_/`).join(', ')}]`).join(', ');
}

/** @internal */
export function refuseDroppingOrm(client: object, onSqlite: boolean, schemas: string[]): void {
  const setting = missingSetting(client as Configured, onSqlite, schemas);
  if (setting === undefined) return;
  throw invalidArgument(
    `MikroORM's schema:update and migration:create would drop Trilha's tables, with the messages that wait in them: add schemaGenerator: { ${setting} } to its configuration`,
  );
}
