// Trilha as a contender of the rival's referee, which asks each for open().
import { openBus } from '../../bindings/node/dist/src/index.js';

export function open({ url, types, rootKey }) {
  const logger = ({ level, message }) => level === 'error' && console.error(message); // the referee provokes warnings
  return openBus({ store: url, migrate: true, types, keys: `k1:${Buffer.from(rootKey).toString('base64')}`, logger });
}
