/* cli/restore/receiver: asks an inbox, an event log, an exported list or a program what a destination has. */
#include "cli/restore/receiver.h"
#include "cli/core/archive_settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "cli/outbox/outbox_internal.h"
#include "input/id_list.h"

enum { PLACE_SIZE = 2400, RECEIVED_BYTES = 1 << 30, EVENTS_PAGE = 500, DIGEST_SIZE = 65, FIRST_ROOM = 1024 };

/* --- what all ways share -------------------------------------------------------------------------------------- */

static trilha_status add(trilha_cli_receiver *r, trilha_text id, int64_t sequence, trilha_error *error) {
  trilha_cli_received entry = {.sequence = sequence};
  if (!trilha_uuid_parse(id, entry.id)) return TRILHA_OK; /* no outbox has sent it */
  if (r->count == r->room) {
    const size_t room = r->room == 0 ? FIRST_ROOM : 2 * r->room;
    trilha_cli_received *grown = realloc(r->received, room * sizeof *grown);
    if (grown == NULL) return trilha_error_no_memory(error);
    r->received = grown;
    r->room = room;
  }
  r->received[r->count++] = entry;
  return TRILHA_OK;
}

static int by_id(const void *a, const void *b) {
  return memcmp(a, b, 16);
}

trilha_cli_received *trilha_cli_receiver_find(const trilha_cli_receiver *r, trilha_text id) {
  unsigned char key[16];
  if (r->count == 0 || !trilha_uuid_parse(id, key)) return NULL;
  return bsearch(key, r->received, r->count, sizeof *r->received, by_id);
}

/* --- a Trilha inbox ------------------------------------------------------------------------------------------- */

typedef struct inbox_visit {
  trilha_cli_receiver *r;
  trilha_error *error;
  trilha_cli_answer answer;
  char digest[DIGEST_SIZE], place[PLACE_SIZE];
  int64_t since_us, rows;
} inbox_visit;

static trilha_inbox_filter filter_of(const trilha_cli_receiver *r) {
  const char *option = trilha_cli_has(r->args, "consumer") ? "consumer" : "destination";
  const trilha_text consumer = r->former_name.data != NULL ? r->former_name : trilha_cli_text(r->args, option);
  return (trilha_inbox_filter){.consumer = consumer, .limit = TRILHA_INBOX_ROWS_MAX};
}

static trilha_status keep_digest(void *user, const trilha_outbox_entry *entry) {
  (void)snprintf(user, DIGEST_SIZE, "%.*s", (int)entry->payload_sha256.size, entry->payload_sha256.data);
  return TRILHA_OK;
}

static trilha_status keep_acceptance(void *user, const trilha_inbox_entry *entry) {
  inbox_visit *v = user;
  v->rows++;
  v->answer.fact = trilha_text_is(entry->payload_sha256, v->digest) ? "Applied" : "Conflict";
  (void)snprintf(v->answer.at, sizeof v->answer.at, "%.*s", (int)entry->accepted_at.size, entry->accepted_at.data);
  return TRILHA_OK;
}

/* A mistyped consumer would look like a destination that has received nothing. */
static trilha_status check_consumer(trilha_cli_receiver *r, trilha_error *error) {
  const trilha_inbox_filter anybody = {.limit = 1}, named = {.consumer = filter_of(r).consumer, .limit = 1};
  inbox_visit v = {.r = r};
  trilha_status status = trilha_inbox_list(r->inbox, &named, keep_acceptance, &v, error);
  if (status != TRILHA_OK || v.rows > 0) return status;
  status = trilha_inbox_list(r->inbox, &anybody, keep_acceptance, &v, error);
  if (status != TRILHA_OK || v.rows == 0) return status;
  return trilha_error_set(
      error, TRILHA_NOT_FOUND, "RECONCILE_NO_MATCH",
      "the inbox holds nothing for the consumer %s: pass a name from `trilha inbox list --store URL` as "
      "--consumer. If it never received a message, skip this destination; if it lost them all, "
      "use `trilha outbox resend --since TIME`",
      named.consumer.data);
}

static trilha_status open_inbox(trilha_cli_receiver *r, trilha_error *error) {
  trilha_outbox_options where = trilha_cli_outbox_options(r->cli, r->args);
  where.url = trilha_cli_value(r->args, "inbox");
  where.schema = trilha_cli_value(r->args, "inbox-schema");
  trilha_status status = trilha_outbox_open(&where, &r->inbox, error);
  if (status == TRILHA_OK) status = check_consumer(r, error);
  return status == TRILHA_OK ? trilha_receiver_history_read(r->log, r->inbox, &r->history, error) : status;
}

static trilha_status ask_inbox(trilha_cli_receiver *r, trilha_text id, trilha_cli_answer *ret_answer,
                               trilha_error *error) {
  inbox_visit v = {.answer = {.fact = "Unknown"}};
  trilha_inbox_filter filter = filter_of(r);
  trilha_error own = {0};
  filter.message_id = id;
  trilha_status status = trilha_outbox_message(r->outbox, id, keep_digest, v.digest, &own);
  if (status != TRILHA_OK && strcmp(own.code, "MESSAGE_NOT_FOUND") != 0) return trilha_error_copy(error, &own);
  status = trilha_inbox_list(r->inbox, &filter, keep_acceptance, &v, error);
  *ret_answer = v.answer;
  return status;
}

/* Rows come newest first, so a page that is not full of recent ones ends the list. */
static trilha_status add_acceptance(void *user, const trilha_inbox_entry *entry) {
  inbox_visit *v = user;
  int64_t accepted_us = 0;
  if (trilha_timestamp_parse(entry->accepted_at, &accepted_us) && accepted_us < v->since_us) return TRILHA_OK;
  v->rows++;
  (void)snprintf(v->place, sizeof v->place, "%.*s", (int)entry->place.size, entry->place.data);
  return add(v->r, entry->message_id, 0, v->error);
}

static trilha_status list_inbox(trilha_cli_receiver *r, int64_t since_us, trilha_error *error) {
  char after[PLACE_SIZE];
  inbox_visit v = {.r = r, .error = error, .since_us = since_us};
  trilha_inbox_filter filter = filter_of(r);
  r->listed = true;
  for (;;) {
    v.rows = 0;
    trilha_status status = trilha_inbox_list(r->inbox, &filter, add_acceptance, &v, error);
    if (status != TRILHA_OK || v.rows < filter.limit) return status;
    memcpy(after, v.place, sizeof after);
    filter.after = trilha_text_of(after);
  }
}

/* --- an event log --------------------------------------------------------------------------------------------- */

static trilha_status open_log(trilha_cli_receiver *r, trilha_error *error) {
  trilha_options options = trilha_cli_options(r->cli);
  options.store_url = trilha_cli_value(r->args, "log");
  options.keyring = NULL;
  const trilha_events_filter any = {.origem = trilha_cli_text(r->args, "origin"), .limite = 1, .without_total = true};
  trilha_events_page *page = NULL;
  trilha_status status = trilha_open(&options, &r->log, error);
  if (status == TRILHA_OK) trilha_cli_archive_offer(r->cli, r->log);
  if (status == TRILHA_OK) status = trilha_receiver_history_read(r->log, r->inbox, &r->history, error);
  if (status != TRILHA_OK || any.origem.data == NULL) return status;
  status = trilha_events_query(r->log, &any, &page, error);
  if (status == TRILHA_OK && page->count == 0)
    status =
        trilha_error_set(error, TRILHA_NOT_FOUND, "RECONCILE_NO_MATCH",
                         "the log holds no event of the origin %s: correct --origin, or leave it out", any.origem.data);
  trilha_events_page_free(page);
  return status;
}

static trilha_status ask_log(trilha_cli_receiver *r, trilha_text id, trilha_cli_answer *ret_answer,
                             trilha_error *error) {
  trilha_event *event = NULL;
  trilha_error own = {0};
  trilha_status status = trilha_event_get(r->log, id, &event, &own);
  *ret_answer = (trilha_cli_answer){.fact = strcmp(own.code, "EVENT_NOT_FOUND") == 0 ? "Unknown" : "Applied"};
  if (strcmp(own.code, "EVENT_NOT_FOUND") == 0) return TRILHA_OK;
  if (status != TRILHA_OK) return trilha_error_copy(error, &own);
  (void)snprintf(ret_answer->at, sizeof ret_answer->at, "%s", event->criado_em);
  trilha_event_free(event);
  return TRILHA_OK;
}

/* Without --origin, the events of other producers would look like messages that the outbox lost. */
static trilha_status list_log(trilha_cli_receiver *r, int64_t since_us, trilha_error *error) {
  char since[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(since_us, since);
  trilha_events_filter filter = {.origem = trilha_cli_text(r->args, "origin"),
                                 .timestamp_inicio = trilha_text_of(since),
                                 .limite = EVENTS_PAGE,
                                 .without_total = true};
  r->listed = filter.origem.data != NULL;
  trilha_status status = TRILHA_OK;
  for (bool more = r->listed; more && status == TRILHA_OK;) {
    trilha_events_page *page = NULL;
    status = trilha_events_query(r->log, &filter, &page, error);
    for (size_t i = 0; status == TRILHA_OK && i < page->count; i++) {
      const trilha_event *e = &page->linhas[i];
      filter.sequence_inicio = e->sequence_number + 1;
      if (e->aggregate_sequence > 0) status = add(r, trilha_text_of(e->event_id), e->aggregate_sequence, error);
    }
    more = status == TRILHA_OK && page->more;
    trilha_events_page_free(page);
  }
  return status;
}

/* --- a list that the destination exported --------------------------------------------------------------------- */

/* A damaged id has a long run of hexadecimal digits and dashes, and must not be skipped. */
static bool is_heading(trilha_text row) {
  enum { ID_PART = 8 };
  for (size_t i = 0, run = 0; i < row.size; i++) {
    run = strchr("0123456789abcdefABCDEF-", row.data[i]) != NULL ? run + 1 : 0;
    if (run == ID_PART) return false;
  }
  return true;
}

typedef struct exported {
  trilha_cli_receiver *r;
  size_t rows;
} exported;

static trilha_status add_row(void *user, const trilha_id_row *row, trilha_error *error) {
  exported *list = user;
  unsigned char id[16];
  int64_t sequence = 0;
  if (list->rows++ == 0 && is_heading(row->text)) return TRILHA_OK;
  if (trilha_uuid_parse(row->cells[0], id) &&
      (row->count == 1 || (row->count == 2 && trilha_cli_whole_number(row->cells[1].data, &sequence) && sequence >= 0)))
    return add(list->r, row->cells[0], sequence, error);
  return trilha_error_set(error, TRILHA_INVALID, "RECEIVED_INVALID",
                          "line %zu of %s must be a message id, optionally followed by its aggregate sequence",
                          row->line, trilha_cli_value(list->r->args, "received"));
}

static trilha_status list_file(trilha_cli_receiver *r, int64_t since_us, trilha_error *error) {
  TRILHA_BUFFER_SCOPED text;
  const trilha_status status =
      trilha_cli_read_file(trilha_cli_value(r->args, "received"), RECEIVED_BYTES, &text, error);
  r->listed = true;
  if (status != TRILHA_OK) return status;
  return trilha_id_list_read(trilha_buffer_text(&text), " ,;|\t", add_row, &(exported){.r = r}, error);
}

static trilha_status ask_file(trilha_cli_receiver *r, trilha_text id, trilha_cli_answer *ret_answer,
                              trilha_error *error) {
  *ret_answer = (trilha_cli_answer){.fact = trilha_cli_receiver_find(r, id) != NULL ? "Received" : "Unknown"};
  return TRILHA_OK;
}

/* --- a program, as for `trilha outbox reconcile --exec` ------------------------------------------------------- */

static trilha_status ask_program(trilha_cli_receiver *r, trilha_text id, trilha_cli_answer *ret_answer,
                                 trilha_error *error) {
  *ret_answer = (trilha_cli_answer){.fact = NULL};
  return trilha_cli_outbox_ask_fact(r->cli, r->args, r->outbox, id, &ret_answer->fact, error);
}

/* --- any of them ---------------------------------------------------------------------------------------------- */

static const trilha_cli_receiver_strategy strategies[] = {{"inbox", open_inbox, list_inbox, ask_inbox},
                                                          {"log", open_log, list_log, ask_log},
                                                          {"received", NULL, list_file, ask_file},
                                                          {"exec", NULL, NULL, ask_program}};

const trilha_cli_receiver_strategy *trilha_cli_receiver_strategy_of(const trilha_cli_args *args) {
  const trilha_cli_receiver_strategy *chosen = NULL;
  for (size_t i = 0; i < sizeof strategies / sizeof strategies[0]; i++) {
    if (!trilha_cli_has(args, strategies[i].option)) continue;
    if (chosen != NULL) return NULL;
    chosen = &strategies[i];
  }
  return chosen;
}

trilha_status trilha_cli_receiver_list(trilha_cli_receiver *r, int64_t since_us, trilha_error *error) {
  trilha_status status = r->strategy->list == NULL ? TRILHA_OK : r->strategy->list(r, since_us, error);
  if (status != TRILHA_OK || r->count == 0) return status;
  qsort(r->received, r->count, sizeof *r->received, by_id);
  size_t last = 0;
  for (size_t i = 1; i < r->count; i++) {
    if (by_id(&r->received[last], &r->received[i]) != 0)
      r->received[++last] = r->received[i];
    else if (r->received[i].sequence > r->received[last].sequence)
      r->received[last].sequence = r->received[i].sequence;
  }
  r->count = last + 1;
  return TRILHA_OK;
}

static trilha_status has(trilha_cli_receiver *r, const trilha_outbox_delivered *message, bool *ret_has,
                         trilha_error *error) {
  if (message->message_id.data == NULL) {
    int64_t last = 0;
    const trilha_status status =
        r->inbox == NULL ? TRILHA_OK
                         : trilha_inbox_last_sequence(r->inbox, filter_of(r).consumer, message, &last, error);
    *ret_has = last >= message->aggregate_sequence;
    return status;
  }
  trilha_cli_received *listed = trilha_cli_receiver_find(r, message->message_id);
  *ret_has = listed != NULL;
  if (listed != NULL) {
    listed->in_outbox = true;
    return TRILHA_OK;
  }
  /* It may have arrived before the list begins, or since the list was read. */
  trilha_cli_answer answer;
  trilha_status status = r->strategy->ask(r, message->message_id, &answer, error);
  *ret_has = status == TRILHA_OK && strcmp(answer.fact, "Unknown") != 0;
  return status;
}

/* An inbox may have a message under the former name to which it was sent. */
trilha_status trilha_cli_receiver_has(trilha_cli_receiver *r, const trilha_outbox_delivered *message, bool *ret_has,
                                      trilha_error *error) {
  trilha_status status = has(r, message, ret_has, error);
  if (status != TRILHA_OK || *ret_has || r->inbox == NULL || trilha_cli_has(r->args, "consumer") ||
      trilha_text_equal(message->destination, filter_of(r).consumer))
    return status;
  r->former_name = message->destination;
  status = has(r, message, ret_has, error);
  r->former_name = (trilha_text){0};
  return status;
}

void trilha_cli_receiver_done(trilha_cli_receiver *r) {
  trilha_outbox_close(r->inbox);
  trilha_close(r->log);
  free(r->received);
}
