export type { Delivery } from '../handlers/delivery.js';
export type { OutboxEnvelope, OutboxHandler } from '../relay/relay.js';
export type { QueryFunction, TransactionOf, TransactionOptions, TransactionRunner } from './database.js';
export { sqlStateOf } from './database-errors.js';
export type { Delay, DelayedEnqueued } from './delay.js';
export { Inbox, type InboxMessage, type InboxOptions, type InboxResult } from './inbox.js';
export { type Enqueued, Outbox, type OutboxMessage, type OutboxOptions } from './outbox.js';
export type { EnqueuedEvent, OutboxEvent } from './publish.js';
export { type WatchedTransactionOptions, afterCommit, atomicHandler, transaction } from './transaction.js';
