// Keeps a joined transaction's SET LOCAL to that transaction. PostgreSQL would keep it until the real commit, so a
// tenant that one query set for row security would apply to the queries beside and after it.

/** @internal By name: the value inside the joined transaction, and that outside it. */
export type Settings = Map<string, { inside?: string | null; outside?: string | null }>;

type Query = (sql: string, values: (string | null)[]) => Promise<Record<string, string | null>[]>;

/** @internal */
export class LocalSettings {
  /** Those that are in force on the server, outermost first. */
  applied: readonly Settings[] = [];

  constructor(private readonly query: Query) {}

  /** Puts exactly `wanted` in force. */
  async apply(wanted: readonly Settings[]): Promise<void> {
    while (this.applied.some((each, i) => each !== wanted[i])) {
      await this.#exchange(this.applied.at(-1) as Settings, 'inside', 'outside');
      this.applied = this.applied.slice(0, -1);
    }
    for (const settings of wanted.slice(this.applied.length)) {
      await this.#exchange(settings, 'outside', 'inside');
      this.applied = [...this.applied, settings];
    }
  }

  /** Call it before a statement changes `names`, while `settings` are in force. */
  async remember(settings: Settings, names: string[]): Promise<void> {
    const added = names.filter((name) => !settings.has(name));
    if (added.length === 0) return;
    const columns = added.map((_, i) => `pg_catalog.current_setting($${i + 1}::text, true) AS v${i}`);
    const [row] = await this.query(`SELECT ${columns.join(', ')}`, added);
    added.forEach((name, i) => settings.set(name, { outside: row[`v${i}`] }));
  }

  async #exchange(settings: Settings, from: 'inside' | 'outside', to: 'inside' | 'outside'): Promise<void> {
    const all = [...settings];
    if (all.length === 0) return;
    const columns = all.map((_, i) => {
      const [name, value] = [`$${2 * i + 1}::text`, `$${2 * i + 2}::text`];
      return `pg_catalog.current_setting(${name}, true) AS v${i}, pg_catalog.set_config(${name}, ${value}, true) AS s${i}`;
    });
    const values = all.flatMap(([name, setting]) => [name, setting[to] ?? null]);
    const [row] = await this.query(`SELECT ${columns.join(', ')}`, values);
    all.forEach(([, setting], i) => (setting[from] = row[`v${i}`]));
  }
}
