// Keeps the application's schema tools from dropping Trilha's tables.
import type { ModulesContainer } from '@nestjs/core';
import { refuseDroppingOrm } from '../orm/mikro-orm/schema.js';
import type { Session } from '../session/session.js';
import { providersOf } from './discovery.js';

/** @internal Call it once all providers exist. */
export function checkSchemaTools(modules: ModulesContainer, session: Session, url: string, schema: string): void {
  const schemas = session.hasLog && session.store === url ? ['core', schema] : [schema];
  refuseDroppingOrm(
    providersOf(modules).map(({ instance }): unknown => instance),
    url,
    schemas,
  );
}
