import {
  BadRequestException,
  Body,
  Controller,
  Get,
  HttpCode,
  Module,
  NotFoundException,
  Param,
  Post,
  Query,
  Req,
  Res,
  ServiceUnavailableException,
  SetMetadata,
  UseGuards,
} from '@nestjs/common';
import type { ConsultarEventosDto, EventoConsultado, ReprocessarDlqDto, Reprocessed } from '../foundation/dto.js';
import { TrilhaError } from '../foundation/errors.js';
import { EventBusService } from './event-bus.service.js';
import { type OperatorRequest, PapelOperadorGuard } from './operator.guard.js';
import { OperatorModuleBase } from './operator.options.js';
import { type HttpResponse, RateLimit } from './rate-limit.js';

const TRACE_EVENTS_MAX = 500;
const COLONY_CHARACTERS_MAX = 100;

/** JSON has no bigint, and a number would lose digits. */
function toJson(event: EventoConsultado): object {
  return {
    ...event,
    sequence_number: String(event.sequence_number),
    aggregate_sequence: event.aggregate_sequence?.toString(),
  };
}

async function withHttpErrors<T>(call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof TrilhaError)) throw error;
    if (error.kind === 'invalid' || error.kind === 'usage') throw new BadRequestException(error.message);
    if (error.retriable || error.kind === 'cancelled')
      throw new ServiceUnavailableException(error.code, { cause: error });
    throw error;
  }
}

/** The operators' routes, below the application's global prefix. */
@Controller('events')
@UseGuards(PapelOperadorGuard)
@SetMetadata('swagger/apiExcludeController', [true]) // what @ApiExcludeController() sets, without needing @nestjs/swagger
export class EventBusController {
  private readonly reprocessing = new RateLimit(1);

  constructor(private readonly eventBus: EventBusService) {}

  /** GET events: returns a page of events, by the filters of queryEvents(). */
  @Get()
  async consultarEventos(@Query() filtros: ConsultarEventosDto): Promise<object> {
    const repeated = Object.entries(filtros).find(([, value]) => typeof value !== 'string');
    if (repeated !== undefined) throw new BadRequestException(`${repeated[0]} must be given once`);
    return await this.page(filtros);
  }

  /** GET events/trace/:correlacaoId: returns up to 500 events of one correlation id. */
  @Get('trace/:correlacaoId')
  obterTrace(@Param('correlacaoId') correlacaoId: string): Promise<object> {
    return this.page({ correlacao_id: correlacaoId, limite: TRACE_EVENTS_MAX });
  }

  /** GET events/:eventId: returns one event, or 404. */
  @Get(':eventId')
  async obterEvento(@Param('eventId') eventId: string): Promise<object> {
    const evento = await withHttpErrors(this.eventBus.obterEventoPorId(eventId));
    if (evento === null) throw new NotFoundException('Evento não encontrado');
    return toJson(evento);
  }

  /** POST events/dlq/reprocessar: runs a colony's pending dead letters again. Each address may ask once a minute. */
  @Post('dlq/reprocessar')
  @HttpCode(200)
  async reprocessar(
    @Body() body: ReprocessarDlqDto | undefined,
    @Req() request: OperatorRequest,
    @Res({ passthrough: true }) response: HttpResponse,
  ): Promise<Reprocessed> {
    const colonia = body?.colonia;
    if (typeof colonia !== 'string' || colonia === '' || [...colonia].length > COLONY_CHARACTERS_MAX) {
      throw new BadRequestException(
        `the body must be {"colonia": "NAME"}, with 1 to ${COLONY_CHARACTERS_MAX} characters`,
      );
    }
    this.reprocessing.take(request.operator?.address ?? '', response);
    return await withHttpErrors(this.eventBus.reprocessarPendentesDLQ(colonia, request.operator));
  }

  private async page(filtros: ConsultarEventosDto): Promise<object> {
    const page = await withHttpErrors(this.eventBus.consultarEventos(filtros));
    return { ...page, linhas: page.linhas.map(toJson) };
  }
}

/** Adds the four operator routes. Import it beside EventBusModule, with forRoot() or forRootAsync(). */
@Module({ controllers: [EventBusController] })
export class EventBusOperatorModule extends OperatorModuleBase {}
