/* routes/aliases: see aliases.h. */
#include "routes/aliases.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "base/short_id.h"
#include "trilha/ids.h"
#include "view/words.h"

#define OUTBOX "/api/v1/outbox/*"

/* What an abbreviation without exactly one match leads to. */
typedef enum id_use {
  NAMES_ONE, /* 404 or 409 */
  FILTERS,   /* an empty list, or 409 */
  NARROWS    /* a list of any length; 409 only if the text is no prefix */
} id_use;

static bool starts_with(const char *text, const char *start) {
  return strncmp(text, start, strlen(start)) == 0;
}

static trilha_status resolve_in_outbox(trilha_call *call, trilha_id_query *query, trilha_id_matches *ret_matches,
                                       trilha_error *error) {
  const trilha_token_identity *identity = &call->caller.identity;
  trilha_text *tenants = calloc(identity->tenant_count + 1, sizeof *tenants);
  if (tenants == NULL) return trilha_error_no_memory(error);
  const char *tenant = identity->tenants;
  for (size_t i = 0; i < identity->tenant_count; i++, tenant += strlen(tenant) + 1) tenants[i] = trilha_text_of(tenant);
  query->tenants = identity->all_tenants ? NULL : tenants;
  query->tenant_count = identity->tenant_count;
  trilha_status status = call->host->take_outbox(call, call->operands[0], &query->outbox, error);
  if (status == TRILHA_OK) {
    status = trilha_id_resolve(query, ret_matches, error);
    call->host->give_outbox(call, call->operands[0], query->outbox);
  }
  query->tenants = NULL;
  free(tenants);
  return status;
}

static bool resolve(trilha_call *call, trilha_id_kind kind, id_use use, trilha_text *value) {
  trilha_id_query query = {.kind = kind, .text = *value, .log = call->log};
  trilha_id_matches matches = {0};
  trilha_id_pattern prefix;
  trilha_error error = {0};
  const bool is_prefix = trilha_id_pattern_of_prefix(*value, &prefix);
  if (is_prefix && kind != TRILHA_ID_DEAD_LETTER && value->size == TRILHA_ID_SIZE - 1) return true;
  if (is_prefix && use == NARROWS && value->size != TRILHA_ID_PART_DIGITS) return true;
  trilha_status status = kind >= TRILHA_ID_MESSAGE ? resolve_in_outbox(call, &query, &matches, &error)
                                                   : trilha_id_resolve(&query, &matches, &error);
  if (status == TRILHA_CONFLICT && is_prefix && use == NARROWS) return true;
  /* Clients may pad a number. A mistyped id must not dismiss another dead letter, however. */
  if (status == TRILHA_NOT_FOUND && kind == TRILHA_ID_DEAD_LETTER && trilha_id_is_padded_number(*value) &&
      strcmp(call->pattern, "/api/v1/dead-letters/*/dismiss") != 0) {
    trilha_emit(&call->diagnostics, TRILHA_WARNING, "serve.number_padded",
                "a request gave a dead letter's number with leading zeros; drop them, or it may match an event's id",
                &(trilha_fields){0});
    return true;
  }
  if (status != TRILHA_OK && (status != TRILHA_NOT_FOUND || matches.id.data == NULL || use == NAMES_ONE)) {
    trilha_answer_error(call, &error);
    return false;
  }
  *value = matches.id;
  if (matches.id.data != matches.ids[0]) return true;
  TRILHA_ASSERT(call->id_count < TRILHA_CALL_IDS_MAX);
  value->data = memcpy(call->ids[call->id_count++], matches.ids[0], TRILHA_ID_SIZE);
  return true;
}

bool trilha_api_resolve_path(trilha_call *call, const char *pattern) {
  call->pattern = pattern;
  if (starts_with(pattern, OUTBOX "/messages/*"))
    return resolve(call, TRILHA_ID_MESSAGE, NAMES_ONE, &call->operands[1]);
  if (starts_with(pattern, "/api/events/*")) return resolve(call, TRILHA_ID_EVENT, NAMES_ONE, &call->operands[0]);
  if (starts_with(pattern, "/api/events/trace/*"))
    return resolve(call, TRILHA_ID_CORRELATION, FILTERS, &call->operands[0]);
  if (starts_with(pattern, "/api/v1/dead-letters/*"))
    return resolve(call, TRILHA_ID_DEAD_LETTER, NAMES_ONE, &call->operands[0]);
  return true;
}

bool trilha_api_resolve_value(trilha_call *call, const char *name, trilha_text *value) {
  /* The first row that fits applies. */
  static const struct {
    const char *routes, *name;
    trilha_id_kind kind;
    id_use use;
  } ids[] = {{OUTBOX "/inbox", "message_id", TRILHA_ID_INBOX_MESSAGE, FILTERS},
             {OUTBOX, "message_id", TRILHA_ID_MESSAGE, NAMES_ONE},
             {OUTBOX, "id_prefix", TRILHA_ID_MESSAGE, NARROWS},
             {OUTBOX, "correlation_id", TRILHA_ID_MESSAGE_CORRELATION, FILTERS},
             {"/api/", "event_id", TRILHA_ID_EVENT, FILTERS},
             {"/api/", "correlacao_id", TRILHA_ID_CORRELATION, FILTERS}};
  if (call->pattern == NULL) return true; /* a destination's callback, which may not search the outbox */
  if (strcmp(name, "fact") == 0) *value = trilha_word_value(TRILHA_WORD_FACT, *value);
  if (strcmp(name, "status") == 0)
    *value = trilha_word_value(
        starts_with(call->pattern, OUTBOX) ? TRILHA_WORD_MESSAGE_STATE : TRILHA_WORD_DEAD_LETTER_STATE, *value);
  for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++)
    if (strcmp(name, ids[i].name) == 0 && starts_with(call->pattern, ids[i].routes))
      return resolve(call, ids[i].kind, ids[i].use, value);
  return true;
}
