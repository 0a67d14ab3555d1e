// The host of the modules that applications.py generates, with Trilha's default settings.
const { Controller, Dependencies, Get, HttpCode, Module, Param, Post, Query } = require('@nestjs/common');
const { Header, ServiceUnavailableException } = require('@nestjs/common');
const { ModuleRef, NestFactory } = require('@nestjs/core');
const { TypeOrmModule } = require('@nestjs/typeorm');
const { EventBusModule, EventBusService, TrilhaConsoleModule } = require('trilha/nestjs');
const { decorate } = require('./module.cjs');
const modules = require('./modules.cjs');

class Api {
  constructor(providers, bus) {
    Object.assign(this, { providers, bus });
  }

  async ready() {
    if ((await this.bus.health()).status === 'down') throw new ServiceUnavailableException();
  }

  async delivery() {
    const { status, findings = [] } = await this.bus.health();
    return status === 'up' && findings.length === 0 ? 'Healthy' : JSON.stringify({ status, findings });
  }

  metrics() {
    return this.bus.prometheusMetrics();
  }

  post({ account, number }, { workMs }) {
    const service = this.providers.get(modules[account % modules.length].Service, { strict: false });
    return service.post({ account: Number(account), number: Number(number), workMs: Number(workMs) });
  }
}
decorate(Api, 'ready', Get('ready'));
decorate(Api, 'delivery', Get('delivery'));
decorate(Api, 'metrics', Get('metrics'), Header('Content-Type', 'text/plain; version=0.0.4'));
decorate(Api, 'post', Post('entries/:account/:number'), HttpCode(200));
[Param(), Query()].forEach((parameter, index) => parameter(Api.prototype, 'post', index));
Reflect.decorate([Controller(), Dependencies(ModuleRef, EventBusService)], Api);

class Staff {
  canActivate() {
    return true;
  }
}

class AppModule {}
const url = process.env.DATABASE;
Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url }),
    EventBusModule.forRoot(process.env.EVENT_LOG ? { store: url, migrate: true } : { store: url, eventLog: false }),
    TrilhaConsoleModule.register({ guards: [Staff], access: () => ({ user: 'ana', role: 'operator', allTenants: true }) }),
    ...modules.map(({ Feature }) => Feature),
  ],
  controllers: [Api],
})(AppModule);

async function main() {
  const app = await NestFactory.create(AppModule);
  if (process.env.ONLY_INSTALL) return (await app.init()).close();
  app.enableShutdownHooks();
  await app.listen(0, '127.0.0.1');
  console.log(`Now listening on: ${await app.getUrl()}`);
}

void main();
