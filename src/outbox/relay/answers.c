/* relay/answers: stores what destinations answered to failed sends, for operators who reveal it. */
#include <stdlib.h>

#include "base/error.h"
#include "json/json.h"
#include "relay/relay_internal.h"
#include "store/operator.h"
#include "trilha/repair.h"

struct trilha_relay_answer {
  int64_t status, duration_ms;
  size_t size;
  char body[TRILHA_ANSWER_BYTES_MAX];
};

/* Neither database stores U+0000 or invalid UTF-8 in a text. */
static void replace_invalid_bytes(char *data, size_t size) {
  enum { CHARACTER_BYTES_MAX = 4 };
  for (size_t at = 0; at < size;) {
    size_t length = 1;
    while (length <= CHARACTER_BYTES_MAX && at + length <= size && !trilha_utf8_valid(data + at, length)) length++;
    if (length > CHARACTER_BYTES_MAX || at + length > size || data[at] == '\0') {
      data[at] = '?';
      length = 1;
    }
    at += length;
  }
}

void trilha_relay_keep_answer(trilha_sending *sending, const trilha_send_answer *given) {
  const trilha_text body = given->body;
  if (sending->answer == NULL) sending->answer = malloc(sizeof *sending->answer);
  trilha_relay_answer *answer = sending->answer;
  if (answer == NULL) return;
  answer->status = given->status;
  answer->duration_ms = given->duration_ms < 0 ? 0 : given->duration_ms;
  answer->size = body.size < sizeof answer->body ? body.size : sizeof answer->body;
  if (answer->size > 0) memcpy(answer->body, body.data, answer->size);
  replace_invalid_bytes(answer->body, answer->size);
}

void trilha_relay_drop_answer(trilha_sending *lane) {
  free(lane->answer);
  lane->answer = NULL;
  free(lane->cause);
  lane->cause = NULL;
}

/* A held failure adds no attempt, so its error text is kept in place of an answer. */
static void add_answer(trilha_buffer *json, const trilha_sending *lane) {
  const trilha_relay_answer *answer = lane->answer;
  const trilha_error *why = &lane->result.error;
  if (lane->result.status == TRILHA_OK || lane->at == lane->count) return;
  if (answer == NULL && (!lane->result.held || !trilha_utf8_valid(why->text, strlen(why->text)))) return;
  trilha_buffer_add_format(json, "%c{\"aggregate\":%lld,\"sequence\":%lld,\"token\":%lld,\"tenant\":",
                           json->size == 0 ? '[' : ',', (long long)lane->lease->aggregate_id,
                           (long long)lane->messages[lane->at].aggregate_sequence, (long long)lane->lease->token);
  trilha_json_write_string(json, lane->lease->tenant_id);
  trilha_buffer_add_format(json, ",\"place\":%lld,\"code\":", (long long)lane->lease->place);
  trilha_json_write_string(json, trilha_text_of(why->code));
  if (answer != NULL && answer->status != 0)
    trilha_buffer_add_format(json, ",\"status\":%lld", (long long)answer->status);
  if (answer != NULL) trilha_buffer_add_format(json, ",\"duration_ms\":%lld", (long long)answer->duration_ms);
  trilha_buffer_add_string(json, ",\"body\":");
  trilha_json_write_string(json,
                           answer == NULL ? trilha_text_of(why->text) : (trilha_text){answer->body, answer->size});
  trilha_buffer_add_char(json, '}');
}

void trilha_relay_store_answers(trilha_relay_round *round) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next) add_answer(&json, lane);
  if (json.size == 0) return;
  trilha_buffer_add_char(&json, ']');
  const trilha_sql_answers_store_params params = {.destination = round->transport->destination,
                                                  .answers = trilha_buffer_text(&json)};
  const trilha_statement_call call = trilha_sql_answers_store(&params);
  trilha_error why = {0};
  if (trilha_buffer_check(&json, &why) == TRILHA_OK &&
      trilha_statement_on_outbox(round->worker->store, call, &why) == TRILHA_OK)
    return;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_string(&fields, "code", why.code); /* the database's message could quote an answer */
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.answer_not_stored",
              "a receiver's answer could not be stored; the failure itself is still recorded", &fields);
}
