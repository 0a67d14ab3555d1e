// What the application's client takes for a connection of its own, while it shares that of the open transaction.
import { ignore } from '../foundation/errors.js';
import { requireLevel } from './isolation.js';
import { Part, type Savepoints } from './savepoints.js';
import { type Scope, endedError, findFrame } from './scope.js';
import { type Control, isOwn, onlyReads } from './sql-text.js';

/** @internal The nested calls of transaction() around the running code. */
export function partsAround(scope: Scope): readonly Part[] {
  return findFrame((frame) => frame.scope === scope)?.parts ?? [];
}

/** @internal Its own transactions become savepoints. */
export class Guest {
  /** More than one only where all callers share a connection. */
  readonly #transactions: { part: Part; finish(): void }[] = [];

  constructor(
    private readonly scope: Scope,
    private readonly savepoints: Savepoints,
  ) {}

  /** False once the transaction's work has ended: the statement must pass afterEnd(). */
  get joins(): boolean {
    return this.scope.state === 'open' || this.inTransaction;
  }

  get inTransaction(): boolean {
    return this.#transactions.length > 0;
  }

  /** Resolves when a late statement may run by itself. */
  async afterEnd(writes: boolean): Promise<void> {
    await this.scope.ended;
    if (writes && this.scope.state === 'failed' && this.scope.matters) throw endedError();
  }

  /** With `alone`, a failure outside a transaction undoes only this call, as on a connection of its own. */
  run<T>(text: string, values: readonly unknown[] | undefined, alone: boolean, send: () => Promise<T>): Promise<T> {
    const parts = [...new Set([...partsAround(this.scope), ...this.#transactions.map(({ part }) => part)])];
    // A failed enqueue must abort the transaction.
    if (!alone || this.inTransaction || isOwn(text) || onlyReads(text))
      return this.#inTurn(() => this.savepoints.run({ text, values, parts, send }));
    return this.#inTurn(async () => {
      const part = new Part();
      try {
        const result = await this.savepoints.run({ text, values, parts: [...parts, part], send });
        part.state = 'kept';
        return result;
      } catch (error) {
        await this.savepoints.undo(part);
        throw error;
      }
    });
  }

  /** Takes the place of a statement that isBoundary(). */
  async control({ verb, level }: Pick<Control, 'verb' | 'level'>): Promise<void> {
    if (verb === 'commit' || verb === 'rollback') return this.#end(verb);
    if (this.scope.fenced) throw endedError();
    if (verb === 'begin') this.#begin();
    try {
      if (level) await this.#inTurn(() => requireLevel(this.scope, this.savepoints.channel, level));
    } catch (error) {
      if (verb === 'begin') await this.#end('rollback');
      throw error;
    }
  }

  /** A transaction that was left open is undone. */
  release(): void {
    while (this.inTransaction) this.#end('rollback').catch(ignore);
  }

  #begin(): void {
    const around = partsAround(this.scope).at(-1);
    const part = around?.awaitsBegin ? around : new Part();
    if (part !== around) {
      // On one connection, the statements of two cannot be told apart, so neither can be undone.
      for (const other of this.#transactions) other.part.inseparable = part.inseparable = true;
      this.savepoints.guests.add(part);
    }
    part.awaitsBegin = false;
    void this.scope.track(new Promise<void>((finish) => this.#transactions.push({ part, finish })));
  }

  async #end(verb: 'commit' | 'rollback'): Promise<void> {
    const ending = this.#transactions.pop();
    if (ending === undefined) return;
    const { savepoints } = this;
    savepoints.guests.delete(ending.part);
    await this.#inTurn(() => (verb === 'commit' ? savepoints.keep(ending.part) : savepoints.undo(ending.part))).finally(
      ending.finish,
    );
  }

  #inTurn<T>(step: () => Promise<T>): Promise<T> {
    return this.scope.track(this.savepoints.inTurn(step));
  }
}

/** @internal Whether the statement would begin, end or change the real transaction. */
export function isBoundary(control: Control | undefined): control is Control {
  return control !== undefined && ['begin', 'commit', 'rollback', 'set transaction'].includes(control.verb);
}
