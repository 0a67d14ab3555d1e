// Tells a crash from an orderly end. Unless a signal asked the process to stop, these are crashes: an exit with a
// failure status, and any exit or shutdown during a call that was already running at an uncaught error.
import { constants } from 'node:os';

/** @internal */
export const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;
/** By convention, a process that ends because of a signal exits with one of these. */
const SIGNAL_STATUSES = STOP_SIGNALS.map((signal) => 128 + constants.signals[signal]);
/** Marks the observers of every copy of this package. */
const OBSERVER = Symbol.for('trilha.signalObserver');
const REJECTION = 'unhandledRejection';

interface Watcher {
  running(): object[];
  onCrash(): void;
  /** An exit or a shutdown begins. The addon counts a thread that ends without this call as killed. */
  onEnd(): void;
}

export interface CrashWatch {
  /** Ends the watch, after reporting a shutdown that is a crash. */
  beginShutdown(): void;
}

const events: NodeJS.EventEmitter = process;
const watchers = new Set<Watcher>();
const ranAtUncaughtError = new WeakSet<object>();
let askedToStop = false;

function onUncaughtError(): void {
  for (const watcher of watchers) for (const call of watcher.running()) ranAtUncaughtError.add(call);
}

/** A rejection that the application listens for never reaches `uncaughtExceptionMonitor`. */
function onRejection(): void {
  onUncaughtError();
  observeFirstSoon(REJECTION);
}

// A listener turns off the default action of these events, and libraries count the listeners to decide whether to exit.
// So an observer exists only beside a listener of the application, and has removed itself before that runs.
/** @internal Marks a listener that is not the application's. */
export const asObserver = (listener: () => void): (() => void) => Object.assign(listener, { [OBSERVER]: true });
const observers = new Map<string, () => void>([
  ...STOP_SIGNALS.map((signal) => [signal, asObserver(() => void (askedToStop = true))] as const),
  [REJECTION, asObserver(onRejection)],
]);

/** @internal Whether the application listens for the event. */
export const isHandled = (event: string): boolean => events.listeners(event).some((each) => !(OBSERVER in each));

function observe(event: string): void {
  const observer = observers.get(event);
  if (observer !== undefined && !events.listeners(event).includes(observer))
    events.prependOnceListener(event, observer);
}

function stopObserving(event: string): void {
  const observer = observers.get(event);
  if (observer !== undefined) events.off(event, observer);
}

function observeFirstSoon(event: string): void {
  void Promise.resolve().then(() => {
    stopObserving(event);
    if (watchers.size > 0 && isHandled(event)) observe(event);
  });
}

function onNewListener(event: string, listener: object): void {
  if (!observers.has(event) || OBSERVER in listener) return;
  observe(event);
  observeFirstSoon(event); // the new listener may be prepended too
}

function onRemovedListener(event: string): void {
  if (!isHandled(event)) stopObserving(event);
}

const followsUncaughtError = (watcher: Watcher): boolean =>
  watcher.running().some((call) => ranAtUncaughtError.has(call));

function onExit(status: number): void {
  for (const watcher of watchers) watcher.onEnd();
  if (askedToStop || SIGNAL_STATUSES.includes(status)) return;
  for (const watcher of watchers) if (Number(status) !== 0 || followsUncaughtError(watcher)) watcher.onCrash();
}

function startListening(): void {
  // First, because the application's own listener may close the bus.
  events.prependListener('exit', onExit).prependListener('uncaughtExceptionMonitor', onUncaughtError);
  events.on('newListener', onNewListener).on('removeListener', onRemovedListener);
  [...observers.keys()].filter(isHandled).forEach(observe);
}

function stopListening(): void {
  events.off('exit', onExit).off('uncaughtExceptionMonitor', onUncaughtError);
  events.off('newListener', onNewListener).off('removeListener', onRemovedListener);
  [...observers.keys()].forEach(stopObserving);
}

/** @internal Calls `onCrash` at the start of an exit or a shutdown that is a crash. */
export function watchForCrash(watcher: Watcher): CrashWatch {
  if (watchers.size === 0) startListening();
  watchers.add(watcher);
  return {
    beginShutdown() {
      if (!watchers.delete(watcher)) return;
      watcher.onEnd();
      if (!askedToStop && followsUncaughtError(watcher)) watcher.onCrash();
      if (watchers.size === 0) stopListening();
    },
  };
}
