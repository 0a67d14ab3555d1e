// The adapter of a QueryFunction, which hides its library, its database and its connection.
import { guardDrivers } from '../../driver/pg/guard.js';
import type { QueryFunction } from '../../transaction/options.js';
import { type Adapter, unknownLibrary } from '../adapter.js';

function refuseToBegin(): never {
  throw unknownLibrary();
}

/** @internal */
export const queryFunctionAdapter: Adapter = {
  isDriver: true,
  rootOf: (tx) => tx,
  driverOf: () => 'unknown',
  isTransaction: () => false,
  stateOf: (tx) => ({ key: tx, mayBeClosed: true }),
  query: (tx: QueryFunction, sql, values) => tx(sql, values),
  guard: guardDrivers,
  checkBegin: refuseToBegin,
  begin: refuseToBegin,
};
