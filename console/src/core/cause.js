// A failure's cause: the exception's class, and the application's frame that threw it.
/** @import { OutboxAttempt } from '../records.js' */
import { code, e, errorText } from './view.js';
import { t } from './words.js';

/** @typedef {Pick<OutboxAttempt, 'cause' | 'error_class' | 'error_location'>} Cause */

/** Null for a failure without a class. @param {Cause | undefined} row */
export const causeView = (row) =>
  row?.error_class
    ? e(
        'span.thrown',
        e('strong', row.error_class),
        row.error_location && [t(' in ', ' em '), code(row.error_location)],
      )
    : null;

/** The cause, or without one the stored error. @param {Cause | undefined} row @param {string | null} text */
export const causeOrText = (row, text) => causeView(row) ?? e('div.clamp', errorText(text));

/** For a dialog, which selects by the id and shows the rest. @param {Cause} row */
export const causeValues = ({ cause = '', error_class = '', error_location = '' }) => ({
  cause,
  error_class,
  error_location,
});
