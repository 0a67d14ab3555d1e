// Closes the buses at a signal that would otherwise end the process at once, and lose their subscribers' events.
// Libraries count a signal's listeners to decide whether to exit, so this one exists only while there is no other.
import { constants } from 'node:os';
import { within } from '../foundation/timers.js';
import { STOP_SIGNALS, asObserver, isHandled } from './exit-watch.js';

type StopSignal = (typeof STOP_SIGNALS)[number];

/** npm passes on a signal that its child has also got from the terminal or the service manager. */
const ECHO_MS = 1000;

const events: NodeJS.EventEmitter = process;
const closers = new Set<() => Promise<void>>();
const listeners = new Map(STOP_SIGNALS.map((signal) => [signal, asObserver(() => void stop(signal))]));
let state: 'idle' | 'ignoring' | 'stopping' = 'idle';

/** A second signal, unless it is an echo, finds no listener, and ends the process at once. */
async function stop(signal: StopSignal): Promise<void> {
  if (state !== 'idle') return;
  state = 'ignoring';
  const closed = Promise.allSettled([...closers].map(async (close) => await close()));
  await within(ECHO_MS, closed);
  state = 'stopping';
  update();
  await closed;
  // The kernel drops such a signal for process 1, and Windows cannot raise one.
  if (process.pid === 1 || process.platform === 'win32') process.exit(128 + constants.signals[signal]);
  process.kill(process.pid, signal);
  state = 'idle';
}

function update(): void {
  for (const [signal, listener] of listeners) {
    const wanted = closers.size > 0 && state !== 'stopping' && !isHandled(signal);
    if (!wanted) events.off(signal, listener);
    else if (!events.listeners(signal).includes(listener)) events.on(signal, listener);
  }
}

/** Not at once: a new listener is not added yet, and one that removes itself may go on to count the others. */
function onListenersChanged(event: StopSignal): void {
  if (listeners.has(event)) void Promise.resolve().then(update);
}

/** @internal Calls `close` at SIGTERM or SIGINT if nobody listens for it, and then raises it again. The result undoes that. */
export function closeOnStopSignal(close: () => Promise<void>): () => void {
  if (closers.size === 0) events.on('newListener', onListenersChanged).on('removeListener', onListenersChanged);
  closers.add(close);
  update();
  return () => {
    closers.delete(close);
    if (closers.size === 0) events.off('newListener', onListenersChanged).off('removeListener', onListenersChanged);
    update();
  };
}
