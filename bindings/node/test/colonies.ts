// A publishing and a consuming colony, written only against EventBusService's contract.
import { randomUUID } from 'node:crypto';
import { Injectable, Module, type OnModuleInit } from '@nestjs/common';
import { EventBusService, type EventoConsultado } from 'trilha/nestjs';

export interface DemandaInput {
  texto: string;
  lat: number;
  lng: number;
  cidadaoId: string;
}

@Injectable()
export class CapturaService {
  constructor(private readonly eventBus: EventBusService) {}

  async receberDemanda(input: DemandaInput): Promise<{ demanda_id: string }> {
    const id = randomUUID();
    const payload = {
      demanda_id: id,
      texto_bruto: input.texto,
      localizacao_bruta: { lat: input.lat, lng: input.lng },
      cidadao_id: input.cidadaoId,
      canal: 'app',
    };
    await this.eventBus.publicar({
      tipo: 'demanda.recebida',
      origem: 'D-1a',
      versao_schema: '1.1.0',
      event_id: id,
      correlacao_id: id,
      payload,
    });
    return { demanda_id: id };
  }
}

/** Stands for the colony's own table, so it outlives an application. */
export const offsets = new Map<string, bigint>();

@Injectable()
export class ConsumerOffsetRepository {
  constructor(private readonly eventBus: EventBusService) {}

  async getLastSequence(tipo: string): Promise<bigint> {
    if (!offsets.has(tipo)) offsets.set(tipo, await this.eventBus.obterMaiorSequence());
    return offsets.get(tipo) as bigint;
  }

  async updateLastSequence(tipo: string, sequence: bigint): Promise<void> {
    offsets.set(tipo, sequence);
  }
}

/** Replays what it missed, then subscribes. */
@Injectable()
export class PriorizacaoService implements OnModuleInit {
  readonly seen: EventoConsultado[] = [];

  constructor(
    private readonly eventBus: EventBusService,
    private readonly offsetRepo: ConsumerOffsetRepository,
  ) {}

  async onModuleInit(): Promise<void> {
    const cursor: bigint = await this.offsetRepo.getLastSequence('demanda.categorizada');
    for (const event of await this.eventBus.replayDeSequence(cursor, [
      'demanda.categorizada',
      'parametros.atualizados',
    ])) {
      await this.processarEvento(event);
    }
    this.eventBus.inscrever('demanda.categorizada', 'D-4', this.processarEvento.bind(this));
    this.eventBus.inscrever('parametros.atualizados', 'D-4', this.processarEvento.bind(this));
  }

  private async processarEvento(event: EventoConsultado): Promise<void> {
    this.seen.push(event);
    await this.offsetRepo.updateLastSequence(event.tipo, event.sequence_number);
  }
}

// Neither imports EventBusModule: it is global.
@Module({ providers: [CapturaService] })
export class CapturaModule {}

@Module({ providers: [PriorizacaoService, ConsumerOffsetRepository] })
export class PriorizacaoModule {}
