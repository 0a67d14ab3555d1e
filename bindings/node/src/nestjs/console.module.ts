import {
  All,
  Controller,
  type DynamicModule,
  Module,
  type NestModule,
  Req,
  RequestMethod,
  Res,
  SetMetadata,
  type Type,
  UseGuards,
  VERSION_NEUTRAL,
} from '@nestjs/common';
import { ApplicationConfig, HttpAdapterHost } from '@nestjs/core';
import { invalidArgument } from '../foundation/errors.js';
import { EventBusService } from './event-bus.service.js';
import { type HostRequest, Mount } from '../console/mount.js';
import { type ConsoleOptions, checkOptions, pathOf } from '../console/options.js';

/** One for each depth, because no wildcard has the same syntax in all versions of Express and Fastify. */
const API_PATHS = [':a', ':b', ':c', ':d', ':e', ':f', ':g'].map(
  (_, last, parts) => `api/${parts.slice(0, last + 1).join('/')}`,
);

/** What the responses of Express and Fastify have in common. */
interface Reply {
  status(code: number): Reply;
  header(name: string, value: string): Reply;
  send(body: string): unknown;
}

/** A class for each registration, because its path and guards are metadata of the class. */
function controllerFor(options: ConsoleOptions): Type {
  @Controller({ path: pathOf(options), version: VERSION_NEUTRAL })
  @UseGuards(...(options.guards === 'global' ? [] : options.guards))
  @SetMetadata('swagger/apiExcludeController', [true])
  class TrilhaConsoleController {
    constructor(private readonly mount: Mount) {}

    @All(API_PATHS)
    async answer(@Req() request: HostRequest, @Res() reply: Reply): Promise<void> {
      const { status, headers, body } = await this.mount.answerApi(request);
      for (const [name, value] of Object.entries(headers)) reply.header(name, value);
      await reply.status(status).send(body);
    }
  }
  return TrilhaConsoleController;
}

/** The files must be beside the controller, wherever the global prefix puts that. */
function baseOf(config: ApplicationConfig, path: string): RegExp {
  const exclusions = config.getGlobalPrefixOptions().exclude ?? [];
  const isExcluded = (route: string): boolean => exclusions.some(({ pathRegex }) => pathRegex.test(route));
  const unprefixed = API_PATHS.every((api) => isExcluded(`/${path}/${api}`));
  const segments = `${unprefixed ? '' : config.getGlobalPrefix()}/${path}`.split('/').filter(Boolean);
  const patterns = segments.map((segment) => (segment.startsWith(':') ? '[^/?]+' : segment.replace(/\W/g, '\\$&')));
  return new RegExp(`^/${patterns.join('/')}(?=[/?]|$)`);
}

/** Excluding the console's path from the global prefix also excludes the routes below it. */
function extendExclusion(config: ApplicationConfig, path: string): void {
  const options = config.getGlobalPrefixOptions();
  const { exclude = [] } = options;
  if (!exclude.some(({ pathRegex }) => pathRegex.test(`/${path}`) || pathRegex.test(`/${path}/console`))) return;
  const pathRegex = new RegExp(`^/${path.replaceAll('.', '\\.')}/api/`);
  const routes = API_PATHS.map((api) => ({ path: `/${path}/${api}`, requestMethod: RequestMethod.ALL, pathRegex }));
  config.setGlobalPrefixOptions({ ...options, exclude: [...exclude, ...routes] });
}

/** Serves the web console, in which operators find and repair failed messages. It needs EventBusModule, but no event log. */
@Module({})
export class TrilhaConsoleModule implements NestModule {
  private screens = false;

  /** @internal NestFactory.create() has its server by now, and has added no body parser yet. A testing module has no server. */
  constructor(
    private readonly mount: Mount,
    private readonly host: HttpAdapterHost,
    private readonly config: ApplicationConfig,
  ) {
    if (host.httpAdapter) this.startScreening();
  }

  /**
   * Serves the console at `options.path`, behind the guards. It throws if `guards` or `access` is missing. It also shows
   * the event log, if the bus has one.
   *
   * A process runs eight of the console's requests at once, and answers 503 if too many wait. An open overview runs the
   * health checks every 15 s.
   */
  static register<Request>(options: ConsoleOptions<Request>): DynamicModule {
    const own = options as ConsoleOptions;
    checkOptions(own);
    return {
      module: TrilhaConsoleModule,
      imports: own.imports ?? [],
      controllers: [controllerFor(own)],
      providers: [
        {
          provide: Mount,
          inject: [EventBusService],
          useFactory: (bus: EventBusService) => new Mount(bus.session, own),
        },
        // NestJS 10 would merge two registrations whose metadata prints the same.
        { provide: 'TRILHA_CONSOLE_PATH', useValue: pathOf(own) },
      ],
    };
  }

  /** NestJS calls it before it registers the routes. */
  configure(): void {
    const { config, mount } = this;
    const globalGuards = [...config.getGlobalGuards(), ...config.getGlobalRequestGuards()];
    if (mount.options.guards === 'global' && globalGuards.length === 0)
      throw invalidArgument(
        "TrilhaConsoleModule needs a guard, and guards: 'global' finds none: add a global guard, or set guards: [YourGuard]",
      );
    extendExclusion(config, pathOf(mount.options));
    mount.base = baseOf(config, pathOf(mount.options));
    this.startScreening();
    this.host.httpAdapter.use(mount.serveFiles);
  }

  private startScreening(): void {
    if (!this.screens) this.host.httpAdapter.use(this.mount.screenApi);
    this.screens = true;
  }
}
