import { Injectable, Module } from '@nestjs/common';
import { Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';
import { PrismaService } from './prisma.module.js';

@Injectable()
export class CaptureService {
  constructor(
    private readonly prisma: PrismaService,
    private readonly outbox: Outbox,
  ) {}

  /** The demand and its event commit together. The relay then publishes the event on the bus. */
  receive(texto: string, cidadao_id: string): Promise<string> {
    return transaction(this.prisma, async (tx) => {
      const { id } = await tx.demandaRecebida.create({ data: { texto, cidadao_id } });
      await this.outbox.enqueue(tx, {
        message_type: 'demanda.recebida',
        aggregate_type: 'demanda',
        aggregate_key: id,
        payload: { demanda_id: id, texto_bruto: texto, cidadao_id },
      });
      return id;
    });
  }
}

@Module({
  imports: [
    OutboxModule.register({
      schema: 'capture',
      origin: 'D-1a',
      install: { routes: { '*': 'bus' } },
      relay: { busDestination: 'bus' },
    }),
  ],
  providers: [CaptureService],
})
export class CaptureModule {}
