// A failure's cause: the exception's class, and the application's frame that threw it.
/** @import { Cause } from '../records.js' */
import { code, e } from './view.js';
import { t } from './words.js';

/** Null for a failure without a class. @param {Cause | undefined} row */
export const causeView = (row) =>
  row?.error_class
    ? e('span.cause', e('strong', row.error_class), row.error_location && [t(' in ', ' em '), code(row.error_location)])
    : null;
