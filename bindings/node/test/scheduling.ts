// A NestJS application with one schedule. Run as a program, it kills itself in the step that its arguments name.
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Handle, Message, OutboxModule, type OutboxRootOptions, type Schedule } from 'trilha/outbox/nestjs';

export class ReportDue extends Message<{ kind: string; at: string }>('report.due', {
  aggregate: 'report',
  key: 'kind',
}) {}

export const reportAt = (at: Date): ReportDue => new ReportDue({ kind: 'sales', at: at.toJSON() });
export const schedule = (cron: string, message: Schedule['message'] = reportAt): Schedule[] => [
  { name: 'report', cron, timeZone: 'UTC', message },
];

/** `handle` gets the calls of two handlers. Without it the application has none. */
export function startScheduling(options: OutboxRootOptions, handle?: (name: string, message: ReportDue) => unknown) {
  class Reports {
    @Handle(ReportDue, 'reports', { transaction: false })
    write(message: ReportDue): unknown {
      return handle?.('reports', message);
    }

    @Handle(ReportDue, 'mail', { transaction: false })
    mail(message: ReportDue): unknown {
      return handle?.('mail', message);
    }
  }
  @Module({ imports: [OutboxModule.forRoot(options)], providers: handle ? [Reports] : [] })
  class AppModule {}
  return NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
}

if (require.main === module) {
  const [store, cron, step] = process.argv.slice(2);
  const dieIn = (reached: string): unknown => reached === step && process.kill(process.pid, 'SIGKILL');
  const schedules = schedule(cron, (at) => (at < new Date() && dieIn('message'), reportAt(at)));
  void startScheduling({ store, schedules }, () => dieIn('handler'));
}
