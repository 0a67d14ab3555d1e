/* eventlog/sealed_stream: a replay that also exposes the events' sealed values. */
#ifndef TRILHA_EVENTLOG_SEALED_STREAM_H
#define TRILHA_EVENTLOG_SEALED_STREAM_H

#include "eventlog/eventlog.h"

/* The page of events that the handler is being called for. The stream fills it in; texts live for the handler's call.
 */
typedef struct trilha_sealed_page {
  trilha_text current; /* the sealed values of the handler's event; may be absent */
  size_t index, count; /* of that event, and of the page */
  bool marked;         /* for the handler's use; false again with each page */
  const trilha_text *all;
  trilha_store *store;
  const trilha_event_answer *answer; /* holds the rows when `all` is NULL */
} trilha_sealed_page;

/* The sealed values of any event of the page. */
trilha_text trilha_sealed_page_at(const trilha_sealed_page *exposed, size_t index);

/* As trilha_eventlog_stream(); `exposed` may be NULL. */
trilha_status trilha_eventlog_stream_sealed(trilha_eventlog *log, const trilha_stream_options *options,
                                            trilha_event_handler handler, void *user, trilha_sealed_page *exposed,
                                            int64_t *ret_cursor, trilha_error *err) TRILHA_MUST_USE;

#endif
