// The shape of sql/errors.json, which all bindings share. scripts/compile copies that file into dist/.
import type { ErrorKind } from './errors.js';

declare const table: {
  rules: { sqlstate: string; contains?: string; code: string; kind: ErrorKind }[];
  postgres: Record<'without_values' | 'not_installed', string>;
  sqlite: Record<'without_values' | 'not_installed' | 'busy', string>;
};
export = table;
