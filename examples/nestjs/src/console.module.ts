import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { type CanActivate, type ExecutionContext, Module, UnauthorizedException } from '@nestjs/common';
import { TrilhaConsoleModule } from 'trilha/nestjs';

export const TOKEN = randomUUID();

/** Stands in for a real login: it takes the token that this process prints. */
class DemoGuard implements CanActivate {
  canActivate(context: ExecutionContext): boolean {
    const { headers } = context.switchToHttp().getRequest<IncomingMessage>();
    if (headers.authorization !== `Bearer ${TOKEN}`) throw new UnauthorizedException();
    return true;
  }
}

@Module({
  imports: [
    TrilhaConsoleModule.register({
      guards: [DemoGuard],
      access: () => ({ user: 'demo', role: 'operator', allTenants: true }),
    }),
  ],
})
export class ConsoleModule {}
