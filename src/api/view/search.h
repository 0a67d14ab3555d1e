/* view/search: a page of a payload search, and the payload index. */
#ifndef TRILHA_VIEW_SEARCH_H
#define TRILHA_VIEW_SEARCH_H

#include "trilha/search.h"
#include "view/object.h"

/* Runs the search and writes its page as one object. The page is complete after OK and when result->timed_out is set;
 * `error` must not be NULL. */
trilha_status trilha_view_search(trilha_buffer *out, trilha *handle, const trilha_search *search,
                                 trilha_search_result *result, trilha_error *error) TRILHA_MUST_USE;
void trilha_view_search_index(trilha_buffer *out, trilha_search_index index);
void trilha_view_search_index_step(trilha_buffer *out, const char *step, const char *table);

#endif
