import { readFile } from 'node:fs/promises';
import { Global, Injectable, Module, type OnApplicationShutdown } from '@nestjs/common';
import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '../generated/client.js';

@Injectable()
export class PrismaService extends PrismaClient implements OnApplicationShutdown {
  constructor() {
    super({
      adapter: new PrismaPg({ connectionString: process.env.DATABASE_URL }),
      transactionOptions: { maxWait: 10_000, timeout: 20_000 },
    });
  }

  // Not in onModuleDestroy(): handlers that are still running then need the database.
  onApplicationShutdown(): Promise<void> {
    return this.$disconnect();
  }
}

/** Takes the place of `prisma migrate deploy`. */
export async function createTables(): Promise<void> {
  const prisma = new PrismaService();
  const statements = (await readFile('prisma/tables.sql', 'utf8')).split(';').filter((text) => text.trim() !== '');
  await prisma
    .$transaction(async (tx) => {
      await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('tables.sql'))`; // services may start together
      for (const statement of statements) await tx.$executeRawUnsafe(statement);
    })
    .finally(() => prisma.$disconnect());
}

@Global()
@Module({ providers: [PrismaService], exports: [PrismaService] })
export class PrismaModule {}
