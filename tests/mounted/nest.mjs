// A NestJS application with the console. application.mjs describes its settings and routes.
import 'reflect-metadata';
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { UnauthorizedException, VersioningType } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import helmet from 'helmet';
import { EventBusModule, EventBusService, TrilhaConsoleModule } from 'trilha/nestjs';
import { Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';

const settings = JSON.parse(process.argv[2]), DAY_MS = 86_400_000;

async function askCrm() {
  await fetch(settings.down);
}

async function askErp() {
  await fetch(settings.down);
}

function bill({ payload: { key } }) {
  if (key.startsWith('dead-period')) throw Object.assign(new Error('the period is closed'), { permanent: true });
  if (key.startsWith('call')) return key.endsWith('0') ? askCrm() : askErp();
  if (key.startsWith('range') && !existsSync(`fixed-${key}`)) throw new RangeError('the amount is negative');
  if (!existsSync(`fixed-${key}`)) throw Object.assign(new Error('the customer has no tax id'), { permanent: key.startsWith('dead') });
  writeFileSync(`billed-${key}`, '');
}

const pool = settings.billing && new (createRequire(import.meta.url)(settings.billing).Pool)({ connectionString: settings.url });
const backoff = settings.defaults ? {} : { initialBackoffMs: DAY_MS, maxBackoffMs: DAY_MS };

async function issue({ payload }) {
  const invoice = { message_type: 'billing.invoice.issued', aggregate_type: 'invoice', aggregate_key: `i-${payload.key}`, payload };
  await transaction(pool, (tx) => new Outbox({ schema: 'outbox_billing', origin: 'billing' }).enqueue(tx, invoice));
}

function ship() {
  if (!existsSync('shippable')) throw new RangeError('the address has no zip code');
}

class StaffGuard {
  canActivate(context) {
    const request = context.switchToHttp().getRequest();
    const who = settings.bearer ? request.headers.authorization?.replace('Bearer ', '') : request.headers.cookie?.replace('who=', '');
    if (!who) throw new UnauthorizedException();
    request.user = who.split(':');
    return ['operator', 'viewer', 'clerk'].includes(request.user[1]);
  }
}

function access({ user: [user, role, tenant] = [] }) {
  if (role === 'clerk') return undefined;
  if (role !== 'operator' && role !== 'viewer') return { user: 'unguarded', role: 'operator', allTenants: true };
  return tenant === '*' ? { user, role, allTenants: true } : { user, role, tenants: [tenant] };
}

async function adapter() {
  if (settings.host === 'fastify') return new (await import('@nestjs/platform-fastify')).FastifyAdapter();
  const { default: express } = await import('express');
  const server = express();
  if (settings.parser) server.use(express[settings.parser]({ type: 'application/json' }));
  return new (await import('@nestjs/platform-express')).ExpressAdapter(server);
}

const guards = settings.bearer || settings.without === 'policy' ? 'global' : [StaffGuard];
const handlers = settings.removed ? { mail: ship } : { shop: bill, ...(pool && { billing: issue }) };
const imports = [
  EventBusModule.forRoot({ store: settings.url, eventLog: Boolean(settings.log) }),
  OutboxModule.register({ schema: 'outbox_shop', relay: settings.relay ? { handlers, ...backoff } : false }),
  ...(pool ? [OutboxModule.register({ schema: 'outbox_billing', relay: { handlers: { shop: ship }, ...backoff } })] : []),
  TrilhaConsoleModule.register({
    guards: settings.without === 'guards' ? undefined : guards,
    access: settings.without === 'access' ? undefined : access,
    loginUrl: settings.bearer ? undefined : '/app/login',
    outboxes: settings.outboxes?.map((outbox) => ({ ...outbox, schema: 'outbox_shop' })),
  }),
];
const providers = settings.bearer ? [{ provide: APP_GUARD, useClass: StaffGuard }] : [];
const app = await NestFactory.create({ module: class Shop {}, imports, providers }, await adapter(), {
  abortOnError: false, rawBody: settings.parser === 'raw', bodyParser: settings.parser !== 'text' });
app.setGlobalPrefix('app', { exclude: settings.unprefixed ? ['trilha'] : [] });
app.enableVersioning({ type: VersioningType.URI, defaultVersion: '2' });
app.enableShutdownHooks();
app.enableCors({ origin: true, credentials: true });
app.use(helmet({ contentSecurityPolicy: { useDefaults: false, directives: { defaultSrc: ["'none'"] } } }));

const server = app.getHttpAdapter();
const redirect = (reply, to) => reply.status(302).header('Location', to).send('');
if (!settings.bearer) {
  app.useGlobalFilters({
    catch(error, context) {
      const reply = context.switchToHttp().getResponse();
      return error.status === 401 ? redirect(reply, '/app/login') : reply.status(error.status ?? 500).send(String(error));
    },
  });
}
server.get('/app/login', (_, reply) => reply.header('Content-Type', 'text/html').send('<a href="session?who=ana:operator:*&back=trilha">Continue as ana</a>'));
server.get('/app/session', ({ query: { who, back } }, reply) => {
  if (!settings.bearer) reply.header('Set-Cookie', `who=${who}; Path=/`);
  return back ? redirect(reply, back) : reply.send({ accessToken: who });
});
server.get('/app/probe', async (_, reply) => {
  const bus = app.get(EventBusService);
  await bus.outboxOperator({ url: settings.url, schema: 'outbox_shop' }).lanes();
  return reply.send((await bus.health(60_000)).status);
});
await app.listen(0, '127.0.0.1');
console.log(`listening on: ${await app.getUrl()}`);
