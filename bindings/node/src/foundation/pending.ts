const PLACES = 4096;

/**
 * A map for short-lived entries with rising integer keys.
 *
 * A Map replaces its table as entries come and go. The old tables keep their values and point to the new ones, so under
 * load V8 promotes almost every value to the old generation. Here a Map holds only the entries that collide.
 */
export class PendingTable<T extends { readonly id: number }> {
  readonly #places = new Array<T | undefined>(PLACES).fill(undefined);
  readonly #collided = new Map<number, T>();

  add(entry: T): void {
    if (this.#places[entry.id % PLACES] === undefined) this.#places[entry.id % PLACES] = entry;
    else this.#collided.set(entry.id, entry);
  }

  get(id: number): T | undefined {
    const entry = this.#places[id % PLACES];
    return entry?.id === id ? entry : this.#collided.get(id);
  }

  delete(id: number): void {
    if (this.#places[id % PLACES]?.id === id) this.#places[id % PLACES] = undefined;
    else this.#collided.delete(id);
  }

  values(): T[] {
    return [...this.#places.filter((entry) => entry !== undefined), ...this.#collided.values()];
  }
}
