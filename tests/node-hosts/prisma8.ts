// A client of Prisma 8. It is also compiled, which checks TransactionOf.
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres from '@prisma/orm-postgres/runtime';
import type { TransactionOf } from 'trilha/outbox';

const contract = defineContract(
  { requiredCapabilities: [...postgres15, ...postgresDriver] },
  ({ field, model, type }) => ({
    models: { effect: model('effect', { fields: { note: field.column(type.String()).id() } }) },
  }),
);

export const connect = (url: string, cursor?: { batchSize: number }) => postgres({ contract, url, cursor });

export function insert(tx: TransactionOf<ReturnType<typeof connect>>, note: string): Promise<unknown> {
  return tx.orm.public.effect.create({ note });
}
