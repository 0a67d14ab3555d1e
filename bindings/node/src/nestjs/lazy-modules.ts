// Nest calls no hook for a module that is loaded lazily, so its handlers would miss their events and messages.
import { LazyModuleLoader, type ModuleRef, type ModulesContainer } from '@nestjs/core';
import { invalidArgument } from '../foundation/errors.js';
import { type DeclaredHandler, handlersOfClasses, providersOf } from './discovery.js';

/** @internal Makes the application's loader reject a module with a handler that is not among those `declared`. */
export function refuseLazyHandlers(modules: ModulesContainer, declared: readonly DeclaredHandler[]): void {
  const loader = providersOf(modules).find(({ token }) => token === LazyModuleLoader)?.instance as unknown;
  if (!(loader instanceof LazyModuleLoader)) return;
  const load = loader.load.bind(loader);
  /** Loading a module again adds none. */
  const refused = new WeakMap<ModuleRef, string>();
  loader.load = async (...values) => {
    const known = new Set(modules.keys());
    const module = await load(...values);
    const added = new Map([...modules].filter(([id]) => !known.has(id))) as ModulesContainer;
    const isNew = ({ declaration }: DeclaredHandler): boolean =>
      !declared.some((other) => other.declaration === declaration);
    const name = refused.get(module) ?? handlersOfClasses(added).find(isNew)?.handler.name;
    if (name === undefined) return module;
    refused.set(module, name);
    throw invalidArgument(`${name} would never be called: its module is loaded lazily, so import it at the start`);
  };
}
