/* serve: what operators do and look at beside the log: dead letters, types, consumers. */
#include "base/clock.h"
#include "serve/serve_internal.h"
#include "trilha/audit.h"
#include "view/kafka.h"
#include "view/log.h"
#include "view/repair.h"
#include "view/types.h"

enum { LETTERS_MOST = 500, COLONY_CHARS_MOST = 100 };

/* --- reprocessing ------------------------------------------------------------------------------------------------- */

/* Audited in the transaction that takes the rows or stores the request: what cannot be written down is not done. */
static void reprocess(trilha_call *call, trilha_text colony) {
  trilha_reprocessed done = {0};
  trilha_error error = {0};
  char address[TRILHA_ADDRESS_SIZE];
  trilha_address_format(&call->caller.client, address);
  const trilha_audit_pair pairs[] = {{"address", trilha_text_of(address)}};
  if (trilha_reprocess_for(call->serve->handle, colony, trilha_text_of(call->caller.identity.subject), pairs, 1,
                           call->serve->reprocess_wait_ms, &done, &error) != TRILHA_OK) {
    trilha_sample_heard(&call->serve->sample, &error);
    trilha_answer_error(call, &error);
    return;
  }
  TRILHA_VIEW_OBJECT(&call->answer->body, trilha_view_reprocessed, &done);
  trilha_answer_json(call);
}

/* One waits for another process: never more of them at once than leave workers for everybody else. */
static void reprocess_in_turn(trilha_call *call, trilha_text colony) {
  trilha_serve *serve = call->serve;
  if (atomic_fetch_add(&serve->reprocesses, 1) < serve->reprocess_most) {
    reprocess(call, colony);
  } else {
    trilha_answer_problem(call->answer, 503, "REPROCESS_BUSY", NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "60");
  }
  atomic_fetch_sub(&serve->reprocesses, 1);
}

static void reprocess_at_rate(trilha_call *call, trilha_text colony) {
  int64_t retry_s = 1;
  trilha_address counted = trilha_address_client(&call->caller.client);
  if (trilha_rate_take(call->serve->gate.reprocesses, &counted, trilha_clock_monotonic_ns(), &retry_s)) {
    reprocess_in_turn(call, colony);
  } else {
    trilha_answer_problem(call->answer, 429, NULL, NULL);
    trilha_http_answer_header_add(call->answer, "Retry-After", "%lld", (long long)retry_s);
  }
}

void trilha_api_reprocess(trilha_call *call) {
  trilha_json_document *document = NULL;
  trilha_member colony = {.name = "colonia", .needed = true, .chars_max = COLONY_CHARS_MOST};
  if (!trilha_api_no_parameters(call)) return;
  if (trilha_api_body(call, &colony, 1, &document)) reprocess_at_rate(call, colony.text);
  trilha_json_document_free(document);
}

/* --- dead letters ---------------------------------------------------------------------------------------------------
 */

static trilha_dead_letters *letters_of(trilha_call *call, const trilha_dead_letters_filter *filter) {
  trilha_dead_letters *letters = NULL;
  trilha_error error = {0};
  if (trilha_dead_letters_query(call->serve->handle, filter, &letters, &error) == TRILHA_OK) return letters;
  trilha_answer_error(call, &error);
  return NULL;
}

void trilha_api_letters(trilha_call *call) {
  enum { COLONIA, TIPO, STATUS, EVENT_ID, LIMITE, APOS, COUNT };
  trilha_parameter p[COUNT] = {
      [COLONIA] = {.name = "colonia"},
      [TIPO] = {.name = "tipo"},
      [STATUS] = {.name = "status"},
      [EVENT_ID] = {.name = "event_id"},
      [LIMITE] = {.name = "limite", .is_number = true, .least = 1},
      [APOS] = {.name = "apos", .is_number = true},
  };
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, COUNT, &memory)) return;
  trilha_dead_letters_filter filter = {.colonia = p[COLONIA].text,
                                       .tipo = p[TIPO].text,
                                       .status = p[STATUS].text,
                                       .event_id = p[EVENT_ID].text,
                                       .after_id = p[APOS].number,
                                       .limite = p[LIMITE].number > LETTERS_MOST ? LETTERS_MOST : p[LIMITE].number};
  trilha_dead_letters *letters = letters_of(call, &filter);
  if (letters == NULL) return;
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  for (size_t i = 0; i < letters->count; i++) TRILHA_VIEW_OBJECT(out, trilha_view_dead_letter, &letters->items[i]);
  trilha_view_close_array(out);
  trilha_view_next(out, letters->next_after);
  trilha_view_close(out);
  trilha_answer_json(call);
  trilha_dead_letters_free(letters);
}

void trilha_api_letter(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  trilha_dead_letters_filter filter = {0};
  for (size_t i = 0; i < call->operands[0].size && i < 19; i++) {
    char c = call->operands[0].data[i];
    filter.id = c >= '0' && c <= '9' && i < 18 && filter.id >= 0 ? filter.id * 10 + (c - '0') : -1;
  }
  if (filter.id <= 0) {
    trilha_answer_problem(call->answer, 400, "ID_INVALID", "a dead letter's id must be a number of 1 or more");
    return;
  }
  trilha_dead_letters *letters = letters_of(call, &filter);
  if (letters == NULL) return;
  if (letters->count == 0) {
    trilha_answer_problem(call->answer, 404, "DEAD_LETTER_NOT_FOUND", "no dead letter has this id");
  } else {
    trilha_error error = {0};
    TRILHA_VIEW_OBJECT(&call->answer->body, trilha_view_letter_with_dismissal, call->serve->handle, &letters->items[0],
                       &error);
    trilha_answer_result(call, error.status, &error);
  }
  trilha_dead_letters_free(letters);
}

void trilha_api_letter_stats(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  trilha_dead_letter_statistics *stats = NULL;
  trilha_error error = {0};
  if (trilha_dead_letter_stats(call->serve->handle, &stats, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  TRILHA_VIEW_OBJECT(&call->answer->body, trilha_view_dead_letter_stats, stats);
  trilha_answer_json(call);
  trilha_dead_letter_statistics_free(stats);
}

/* --- types and consumers
 * ------------------------------------------------------------------------------------------------ */

void trilha_api_types(trilha_call *call) {
  trilha_parameter p[] = {{.name = "tipo"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, 1, &memory)) return;
  trilha_registered_types *types = NULL;
  trilha_error error = {0};
  if (trilha_registry_list(call->serve->handle, p[0].text, &types, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  trilha_answer_result(call, trilha_view_explained_types(&call->answer->body, call->serve->handle, types, &error),
                       &error);
  trilha_registered_types_free(types);
}

void trilha_api_consumers(trilha_call *call) {
  trilha_parameter p[] = {{.name = "colonia"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, 1, &memory)) return;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  if (trilha_consumers_list(call->serve->handle, p[0].text, &states, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  for (size_t i = 0; i < states->count; i++) TRILHA_VIEW_OBJECT(out, trilha_view_consumer_at, states, i);
  trilha_view_close_list(out);
  trilha_answer_json(call);
  trilha_consumer_states_free(states);
}
