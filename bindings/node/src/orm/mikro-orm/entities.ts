// MikroORM's entities outlive a rollback with their changes, and any flush that reaches one stores it. This file finds
// the entities that a piece of work has changed, and keeps them out of other transactions.
import { isDeepStrictEqual } from 'node:util';
import { TrilhaError, invalidArgument } from '../../foundation/errors.js';
import { hookOnce } from '../../transaction/wrap-method.js';

type Data = Record<string, unknown>;

/** @internal */
export interface Entity {
  __helper: { __meta: { class: object; className: string }; __originalEntityData?: Data };
}

interface Collection {
  isInitialized(): boolean;
  isDirty(): boolean;
  getItems(check: false): object[];
}

interface UnitOfWork {
  getIdentityMap(): Iterable<Entity>;
  getPersistStack(): Set<Entity>;
  getRemoveStack(): Set<Entity>;
  getChangeSets(): { entity: Entity }[];
  unsetIdentity(entity: Entity): void;
}

/** @internal The part of an EntityManager that has its entities. */
export interface Entities {
  getUnitOfWork(useContext: false): UnitOfWork;
  getComparator(): {
    prepareEntity(entity: Entity): Data;
    diffEntities(type: object, stored: Data, current: Data): Data;
  };
  getEventManager(): { registerSubscriber(subscriber: { onFlush(event: { uow: UnitOfWork }): void }): void };
  persist(entity: Entity): unknown;
  remove(entity: Entity): unknown;
}

/** @internal */
export interface Changes {
  /** The entities from the start whose own properties have changed since, or that were flushed or removed. */
  ofProperties(): Entity[];
  /** Those, and the ones with a changed collection. */
  all(): Entity[];
  /** Detaches the entities that came later and were created or changed. */
  dropNew(): void;
}

const flushCounts = new WeakMap<Entity, number>();
/** The entities that hold a failed transaction's changes, each with its stored state, which a refresh replaces. */
const staleIn = new WeakMap<Entities, Map<Entity, Data | undefined>>();

const isCollection = (value: unknown): value is Collection =>
  typeof (value as Partial<Collection> | null | undefined)?.isDirty === 'function';
const nameOf = (entity: Entity): string => entity.__helper.__meta.className;

function entitiesOf(em: Entities): Set<Entity> {
  const unit = em.getUnitOfWork(false);
  return new Set([...unit.getIdentityMap(), ...unit.getPersistStack()]);
}

/** @internal A flush leaves no trace in an entity. `em` must have its own event manager, which its forks inherit. */
export function countFlushes(em: Entities): void {
  const events = em.getEventManager();
  hookOnce(events, () => {
    events.registerSubscriber({
      onFlush({ uow }) {
        for (const { entity } of uow.getChangeSets()) flushCounts.set(entity, (flushCounts.get(entity) ?? 0) + 1);
      },
    });
  });
}

/** The properties that a flush would write. */
function unstored(em: Entities, entity: Entity): string[] {
  const [comparator, { __meta, __originalEntityData = {} }] = [em.getComparator(), entity.__helper];
  return Object.keys(comparator.diffEntities(__meta.class, __originalEntityData, comparator.prepareEntity(entity)));
}

function watchProperties(em: Entities, entity: Entity): () => boolean {
  const comparator = em.getComparator();
  const [before, flushes] = [comparator.prepareEntity(entity), flushCounts.get(entity)];
  return () => {
    const now = comparator.prepareEntity(entity);
    if (flushCounts.get(entity) !== flushes) return true;
    if (Object.keys(before).some((name) => !isDeepStrictEqual(before[name], now[name]))) return true;
    // A property that was missing may only have been loaded.
    return unstored(em, entity).some((name) => !(name in before));
  };
}

function watchCollections(entity: Entity): () => boolean {
  const collections = (): Collection[] => Object.values(entity).filter(isCollection);
  const isKnown = (each: Collection): boolean => each.isInitialized() || each.isDirty();
  const before = new Map(collections().map((each) => [each, isKnown(each) ? [...each.getItems(false)] : undefined]));
  function differs(each: Collection): boolean {
    const items = before.get(each);
    if (items === undefined) return each.isDirty();
    const now = each.getItems(false);
    return now.length !== items.length || now.some((item, i) => item !== items[i]);
  }
  return () => collections().some(differs);
}

/** @internal Compares the entities that `em` has now with their later state. */
export function watchEntities(em: Entities): Changes {
  const first = entitiesOf(em);
  const tests = [...first].map((entity) => [entity, watchProperties(em, entity), watchCollections(entity)] as const);
  function changed(withCollections: boolean): Entity[] {
    const present = entitiesOf(em);
    return tests.flatMap(([entity, properties, collections]) =>
      !present.has(entity) || properties() || (withCollections && collections()) ? [entity] : [],
    );
  }
  return {
    ofProperties: () => changed(false),
    all: () => changed(true),
    dropNew() {
      const unit = em.getUnitOfWork(false);
      for (const entity of entitiesOf(em))
        if (!first.has(entity) && (flushCounts.has(entity) || unstored(em, entity).length > 0))
          unit.unsetIdentity(entity);
    },
  };
}

/**
 * @internal A transaction gets its parent's entities, but not the pending removals, nor before version 7 the new entities.
 * Call the result after the commit.
 */
export function takePending(parent: Entities, tx: Entities): () => void {
  const unit = parent.getUnitOfWork(false);
  const removed = [...unit.getRemoveStack()];
  for (const entity of unit.getPersistStack()) tx.persist(entity);
  for (const entity of removed) tx.remove(entity);
  return () => removed.forEach((entity) => unit.getRemoveStack().delete(entity));
}

/** @internal After a transaction that was begun on `em` has failed. */
export function markStale(em: Entities, changes: Changes): void {
  const stale = staleIn.get(em) ?? new Map<Entity, Data | undefined>();
  for (const entity of changes.all()) stale.set(entity, entity.__helper.__originalEntityData);
  if (stale.size > 0) staleIn.set(em, stale);
  changes.dropNew(); // MikroORM gives `em` the transaction's entities before the COMMIT, which may fail
}

/** @internal A flush would store half of the failed work, and a second try would skip what the first has flushed. */
export function refuseStale(em: Entities): void {
  const stale = staleIn.get(em);
  if (stale === undefined) return;
  const present = entitiesOf(em);
  const [entity] =
    [...stale].find(([each, stored]) => present.has(each) && each.__helper.__originalEntityData === stored) ?? [];
  if (entity === undefined) return void staleIn.delete(em);
  const message = `an entity of ${nameOf(entity)} still has the changes of a transaction() that failed: call em.clear() and load it again, or load it only inside the transaction`;
  throw new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message });
}

/** @internal */
export function sharedEntityError(entity: Entity): TrilhaError {
  return invalidArgument(
    `work that commits separately would store a change of an entity of ${nameOf(entity)} that belongs to the open transaction: load that entity inside this work, or refer to it by its primary key`,
  );
}

/** @internal A flush of `separate` follows references. It must have its own event manager. */
export function refuseEntitiesOf(open: Entities, separate: Entities): void {
  separate.getEventManager().registerSubscriber({
    onFlush({ uow }) {
      const others = entitiesOf(open);
      const shared = uow.getChangeSets().find(({ entity }) => others.has(entity));
      if (shared !== undefined) throw sharedEntityError(shared.entity);
    },
  });
}
