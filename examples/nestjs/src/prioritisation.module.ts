import { Injectable, Module, type OnModuleInit } from '@nestjs/common';
import { EventBusService } from 'trilha/nestjs';
import { atomicHandler } from 'trilha/outbox/nestjs';
import { PrismaService } from './prisma.module.js';

const URGENT = /vazamento|desabamento|fio solto/;

@Injectable()
export class PrioritisationService implements OnModuleInit {
  constructor(
    private readonly prisma: PrismaService,
    private readonly bus: EventBusService,
  ) {}

  async onModuleInit(): Promise<void> {
    await this.bus.consume({
      colonia: 'D-4',
      tipos: ['demanda.normalizada'],
      from: 'start',
      guarantee: 'atomic',
      handler: atomicHandler(this.prisma, async (tx, { payload: { demanda_id, titulo } }) => {
        await tx.demandaPriorizada.create({ data: { id: demanda_id, titulo, nivel: URGENT.test(titulo) ? 1 : 3 } });
      }),
    });
  }
}

@Module({ providers: [PrioritisationService] })
export class PrioritisationModule {}
