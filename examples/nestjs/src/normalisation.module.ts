import { Injectable, Module, type OnModuleInit } from '@nestjs/common';
import { EventBusService, type StoredEvent } from 'trilha/nestjs';
import { Outbox, OutboxModule, type TransactionOf, atomicHandler } from 'trilha/outbox/nestjs';
import { PrismaService } from './prisma.module.js';

@Injectable()
export class NormalisationService implements OnModuleInit {
  constructor(
    private readonly prisma: PrismaService,
    private readonly bus: EventBusService,
    private readonly outbox: Outbox,
  ) {}

  async onModuleInit(): Promise<void> {
    await this.bus.consume({
      colonia: 'D-2',
      tipos: ['demanda.recebida'],
      from: 'start',
      guarantee: 'atomic',
      handler: atomicHandler(this.prisma, this.normalise.bind(this)),
    });
  }

  /** The row, the next event and this colony's cursor commit together. */
  async normalise(tx: TransactionOf<PrismaService>, { payload }: StoredEvent<'demanda.recebida'>): Promise<void> {
    const { demanda_id, texto_bruto } = payload;
    const titulo = texto_bruto
      .toLowerCase()
      .replace(/[\s!]+/g, ' ')
      .trim();
    if (titulo === '') throw new Error('the demand has no words');
    await tx.demandaNormalizada.create({ data: { id: demanda_id, titulo } });
    await this.outbox.enqueue(tx, {
      message_type: 'demanda.normalizada',
      aggregate_type: 'demanda',
      aggregate_key: demanda_id,
      payload: { demanda_id, titulo },
    });
  }
}

@Module({
  imports: [
    OutboxModule.register({
      schema: 'normalisation',
      origin: 'D-2',
      install: { routes: { '*': 'bus' } },
      relay: { busDestination: 'bus' },
    }),
  ],
  providers: [NormalisationService],
})
export class NormalisationModule {}
