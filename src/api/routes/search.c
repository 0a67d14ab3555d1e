/* routes/search: payload search. It is a POST so that no value appears in a URL, which proxies and browsers record. */
#include "view/search.h"
#include "routes/routes_internal.h"

enum {
  WHERE,
  TYPE,
  ORIGIN,
  CORRELATION,
  TENANT,
  AGGREGATE_TYPE,
  AGGREGATE_KEY,
  START,
  END,
  AFTER,
  LIMIT,
  OLDEST_FIRST,
  TIMEOUT,
  REASON,
  COUNT
};
enum { TIMEOUT_MS_MAX = 30000, CURSOR_DIGITS = 18 };

static bool refuse(trilha_call *call, const char *why) {
  trilha_answer_problem(call->answer, 400, "REQUEST_INVALID", why);
  return false;
}

static bool read_conditions(trilha_call *call, const trilha_json_value *list, trilha_text *out) {
  if (list->size > TRILHA_SEARCH_CONDITIONS_MAX) return refuse(call, "where has more than 16 conditions");
  for (size_t i = 0; i < list->size; i++) {
    if (list[1 + i].type != TRILHA_JSON_STRING) return refuse(call, "each item of where must be a text FIELD=VALUE");
    out[i] = trilha_json_text(&list[1 + i]);
  }
  return true;
}

static bool read_cursor(trilha_call *call, trilha_text text, int64_t *ret_number) {
  for (size_t i = 0; i < text.size; i++) {
    if (text.data[i] < '0' || text.data[i] > '9') return refuse(call, "apos must be the proximo of the previous page");
    *ret_number = *ret_number * 10 + (text.data[i] - '0');
  }
  return true;
}

/* The library reads the keyring for each search that needs it, so the API knows a new key without a restart. */
static trilha_status run(trilha_call *call, trilha_search search, trilha_error *error) {
  TRILHA_BUFFER_SCOPED keyring = {0};
  if (call->host->add_keyring != NULL) call->host->add_keyring(call, &keyring);
  trilha_status status = trilha_buffer_check(&keyring, error);
  if (status != TRILHA_OK) return status;
  search.keyring = keyring.size == 0 ? NULL : keyring.data;
  trilha_search_result result;
  status = trilha_view_search(&call->answer->body, call->log, &search, &result, error);
  return result.timed_out ? TRILHA_OK : status;
}

static void answer_error(trilha_call *call, const trilha_error *error) {
  if (strncmp(error->code, "KEYRING_", strlen("KEYRING_")) == 0)
    trilha_answer_problem(call->answer, 500, error->code, "the server cannot read its keyring; run `trilha doctor`");
  else
    trilha_answer_error(call, error);
  if (call->answer->status == 429) trilha_http_answer_header_add(call->answer, "Retry-After", "60");
}

static void answer(trilha_call *call, const trilha_member *m) {
  char address[TRILHA_ADDRESS_SIZE];
  trilha_text conditions[TRILHA_SEARCH_CONDITIONS_MAX];
  trilha_address_format(&call->caller.client, address);
  trilha_search search = {.where = conditions,
                          .where_count = m[WHERE].list->size,
                          .tipo = m[TYPE].text,
                          .origem = m[ORIGIN].text,
                          .correlacao_id = m[CORRELATION].text,
                          .tenant_id = m[TENANT].text,
                          .aggregate_type = m[AGGREGATE_TYPE].text,
                          .aggregate_key = m[AGGREGATE_KEY].text,
                          .from = m[START].text,
                          .to = m[END].text,
                          .limit = m[LIMIT].number,
                          .timeout_ms = m[TIMEOUT].number < TIMEOUT_MS_MAX ? m[TIMEOUT].number : TIMEOUT_MS_MAX,
                          .newest_first = !m[OLDEST_FIRST].truth,
                          .allow_hashed = !call->caller.identity.read_only,
                          .user = trilha_text_of(call->caller.identity.subject),
                          .reason = m[REASON].text,
                          .address = trilha_text_of(address)};
  if (!read_conditions(call, m[WHERE].list, conditions) || !read_cursor(call, m[AFTER].text, &search.after)) return;
  trilha_error error = {0};
  if (run(call, search, &error) == TRILHA_OK)
    trilha_answer_json(call);
  else
    answer_error(call, &error);
}

void trilha_api_payload_search(trilha_call *call) {
  trilha_member m[COUNT] = {[WHERE] = {.name = "where", .kind = TRILHA_MEMBER_LIST, .needed = true},
                            [TYPE] = {.name = "tipo"},
                            [ORIGIN] = {.name = "origem"},
                            [CORRELATION] = {.name = "correlacao_id"},
                            [TENANT] = {.name = "tenant"},
                            [AGGREGATE_TYPE] = {.name = "aggregate_type"},
                            [AGGREGATE_KEY] = {.name = "aggregate_key"},
                            [START] = {.name = "timestamp_inicio"},
                            [END] = {.name = "timestamp_fim"},
                            [AFTER] = {.name = "apos", .chars_max = CURSOR_DIGITS},
                            [LIMIT] = {.name = "limite", .kind = TRILHA_MEMBER_NUMBER},
                            [OLDEST_FIRST] = {.name = "oldest_first", .kind = TRILHA_MEMBER_BOOLEAN},
                            [TIMEOUT] = {.name = "timeout_ms", .kind = TRILHA_MEMBER_NUMBER},
                            [REASON] = {.name = "reason"}};
  trilha_json_document *document = NULL;
  if (trilha_api_no_parameters(call) && trilha_api_body(call, m, COUNT, &document)) answer(call, m);
  trilha_json_document_free(document);
}
