// Sends three demands and three orders through the application, and prints what became of them.
import { setTimeout as sleep } from 'node:timers/promises';
import type { INestApplicationContext } from '@nestjs/common';
import { EventBusService } from 'trilha/nestjs';
import { CaptureService } from './capture.module.js';
import { OrdersService } from './orders.module.js';
import { PrismaService } from './prisma.module.js';

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + 60_000; !(await holds()); await sleep(20)) {
    if (performance.now() > deadline) throw new Error(`gave up waiting for ${what}`);
  }
}

export async function tour(app: INestApplicationContext): Promise<void> {
  const [prisma, bus, capture, orders] = [
    app.get(PrismaService),
    app.get(EventBusService),
    app.get(CaptureService),
    app.get(OrdersService),
  ];
  if ((await prisma.demandaRecebida.count()) > 0) throw new Error('the tour needs an empty database');

  for (const texto of ['Buraco   na rua', 'VAZAMENTO de gás!!!', '!!!']) await capture.receive(texto, 'cidadao-7');
  await until(
    'the colonies',
    async () => (await prisma.demandaPriorizada.count()) === 2 && (await bus.obterPendentesDLQ('D-2')).length === 1,
  );
  for (const { nivel, titulo } of await prisma.demandaPriorizada.findMany({ orderBy: { nivel: 'asc' } }))
    console.log(`priority ${nivel}: ${titulo}`);
  for (const letter of await bus.obterPendentesDLQ('D-2'))
    console.log(`dead letter of ${letter.colonia}: ${letter.mensagem_erro}`);
  const [stored] = await bus.replayDeSequence(0, ['demanda.recebida']);
  console.log(`the log keeps: ${Object.keys(stored.payload).sort().join(', ')}`);

  for (const quantity of [20, 500, 5]) {
    await orders.place('asphalt', quantity).then(
      () => console.log(`order of ${quantity}: committed`),
      (error: Error) => console.log(`order of ${quantity}: rolled back, ${error.message}`),
    );
  }
  const reserved = async (): Promise<number> =>
    (await prisma.reservation.findUnique({ where: { item: 'asphalt' } }))?.quantity ?? 0;
  await until('the reservations', async () => (await reserved()) >= 25);
  console.log(`reserved: ${await reserved()}`);
}
