import type { CanActivate, ModuleMetadata, Type } from '@nestjs/common';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { type ConsoleOutbox, checkOutbox } from '../relay/outboxes.js';

/** Give either `tenants`, or `allTenants`, which also suits an application without tenants. */
export type ConsoleAccess = {
  /** The name in the audit trail. */
  user: string;
  /** A viewer changes and reveals nothing. */
  role: 'viewer' | 'operator';
} & (
  | {
      /** The user sees every tenant's messages. */
      allTenants: true;
      tenants?: undefined;
    }
  | {
      /** The tenants whose messages the user sees. */
      tenants: readonly string[];
      /** Leave it out, or false, beside `tenants`. */
      allTenants?: false;
    }
);

type Granted = ConsoleAccess | undefined | null | false;

export interface ConsoleOptions<Request = unknown> {
  /** Below the global prefix, unless that excludes it. Default: 'trilha'. */
  path?: string;
  /** They guard all data, after the global guards. Write 'global' if a global guard already authenticates every route. */
  guards: (Type<CanActivate> | CanActivate)[] | 'global';
  /** The modules that provide what the guards inject. */
  imports?: ModuleMetadata['imports'];
  /** Returns the role and tenants of a user whom the guards let in, or nothing to refuse the request. */
  access: (request: Request) => Granted | Promise<Granted>;
  /** The application's login page. Without it, the console asks for a bearer token. */
  loginUrl?: string;
  /** Default: those that this application registers, installs or relays. */
  outboxes?: readonly ConsoleOutbox[];
}

const OPTIONS: OptionNames<ConsoleOptions> = {
  path: true,
  guards: true,
  imports: true,
  access: true,
  loginUrl: true,
  outboxes: true,
};

/** @internal */
export const pathOf = (options: ConsoleOptions): string => (options.path ?? 'trilha').replace(/^\/|\/$/g, '');

/** @internal */
export function checkOptions(options: ConsoleOptions): void {
  refuseUnknownOptions('TrilhaConsoleModule', options, OPTIONS);
  // A global guard counts only on the application's word, because it may be a rate limiter that lets everybody in.
  if (options.guards !== 'global' && !(Array.isArray(options.guards) && options.guards.length > 0))
    throw invalidArgument(
      "TrilhaConsoleModule needs a guard that authenticates its users: set guards: [YourGuard], or guards: 'global' if a global guard does that",
    );
  if (typeof options.access !== 'function')
    throw invalidArgument(
      "TrilhaConsoleModule needs the option access: a function that returns the user's name, role and tenants",
    );
  if (!/^[\w.~-]+(\/[\w.~-]+)*$/.test(pathOf(options)))
    throw invalidArgument("the console needs a plain path of its own, such as 'trilha' or 'admin/outbox'");
  options.outboxes?.forEach(checkOutbox);
}

/** @internal As the library reads them. A missing claim never means all tenants. */
export function callerArguments({ user, role, allTenants, tenants }: ConsoleAccess): object {
  if (user === undefined || user === null || (tenants !== undefined && tenants !== null && !Array.isArray(tenants)))
    throw invalidArgument(
      "the console's access function must return { user, role }, with allTenants: true or an array of tenants",
    );
  const tenantIds = (tenants as unknown[] | undefined)?.filter((tenant) => tenant !== undefined && tenant !== null);
  return { user, role, allTenants: allTenants === true, tenantIds };
}
