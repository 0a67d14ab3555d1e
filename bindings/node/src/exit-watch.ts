// Tells a crash from an orderly exit. A failure status is a crash, unless the process was asked to stop.
import { constants } from 'node:os';

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;
type StopSignal = (typeof STOP_SIGNALS)[number];
/** By convention, a process that ends because of a signal exits with one of these. */
const SIGNAL_STATUSES = STOP_SIGNALS.map((signal) => 128 + constants.signals[signal]);
/** Marks the signal listener of every copy of this package. */
const OBSERVER = Symbol.for('trilha.signalObserver');

const watchers = new Set<() => void>();
let askedToStop = false;

// A listener turns off a signal's default action, and libraries count the listeners to decide whether to exit. So this
// one exists only beside a listener of the application, and has removed itself before that runs.
const observer = Object.assign(() => void (askedToStop = true), { [OBSERVER]: true });

const isStopSignal = (event: unknown): event is StopSignal => STOP_SIGNALS.includes(event as StopSignal);
const isHandled = (signal: StopSignal): boolean => process.listeners(signal).some((each) => !(OBSERVER in each));

function observe(signal: StopSignal): void {
  if (!process.listeners(signal).includes(observer)) process.prependOnceListener(signal, observer);
}

function onNewListener(event: unknown, listener: object): void {
  if (isStopSignal(event) && !(OBSERVER in listener)) observe(event);
}

function onRemovedListener(event: unknown): void {
  if (isStopSignal(event) && !isHandled(event)) process.off(event, observer);
}

function onExit(status: number): void {
  if (Number(status) === 0 || askedToStop || SIGNAL_STATUSES.includes(status)) return;
  for (const onCrash of watchers) onCrash();
}

/** @internal Calls `onCrash` during an exit that is a crash. Returns a function that ends the watch. */
export function watchForCrash(onCrash: () => void): () => void {
  const events: NodeJS.EventEmitter = process;
  if (watchers.size === 0) {
    // First, because the application's own listener may close the bus.
    events.prependListener('exit', onExit).on('newListener', onNewListener).on('removeListener', onRemovedListener);
    STOP_SIGNALS.filter(isHandled).forEach(observe);
  }
  watchers.add(onCrash);
  return () => {
    if (!watchers.delete(onCrash) || watchers.size > 0) return;
    events.off('exit', onExit).off('newListener', onNewListener).off('removeListener', onRemovedListener);
    for (const signal of STOP_SIGNALS) events.off(signal, observer);
  };
}
