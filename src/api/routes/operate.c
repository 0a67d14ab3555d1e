/* routes: what operators do and look at beside the log: dead letters, types, consumers. */
#include "routes/routes_internal.h"
#include "view/kafka.h"
#include "view/log.h"
#include "view/repair.h"
#include "view/types.h"

enum { LETTERS_MOST = 500 };

/* --- dead letters ---------------------------------------------------------------------------------------------------
 */

static trilha_dead_letters *letters_of(trilha_call *call, const trilha_dead_letters_filter *filter) {
  trilha_dead_letters *letters = NULL;
  trilha_error error = {0};
  if (trilha_dead_letters_query(call->log, filter, &letters, &error) == TRILHA_OK) return letters;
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
  for (size_t i = 0; i < letters->count; i++) TRILHA_JSON_PUT_OBJECT(out, trilha_view_dead_letter, &letters->items[i]);
  trilha_json_close_array(out);
  trilha_view_next(out, letters->next_after);
  trilha_json_close(out);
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
    TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_letter_with_dismissal, call->log, &letters->items[0],
                           &error);
    trilha_answer_result(call, error.status, &error);
  }
  trilha_dead_letters_free(letters);
}

void trilha_api_letter_stats(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  trilha_dead_letter_statistics *stats = NULL;
  trilha_error error = {0};
  if (trilha_dead_letter_stats(call->log, &stats, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_view_dead_letter_stats, stats);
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
  if (trilha_registry_list(call->log, p[0].text, &types, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  trilha_view_sort_types(types);
  trilha_answer_result(call, trilha_view_explained_types(&call->answer->body, call->log, types, &error), &error);
  trilha_registered_types_free(types);
}

void trilha_api_consumers(trilha_call *call) {
  trilha_parameter p[] = {{.name = "colonia"}};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, p, 1, &memory)) return;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  if (trilha_consumers_list(call->log, p[0].text, &states, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
    return;
  }
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  for (size_t i = 0; i < states->count; i++) TRILHA_JSON_PUT_OBJECT(out, trilha_view_consumer_at, states, i);
  trilha_view_close_list(out);
  trilha_answer_json(call);
  trilha_consumer_states_free(states);
}
