/* cli/discard_type: see discard_type.h.
 *
 * Only a lane's head can be discarded, so this goes over the lanes until no message of the type is left. For one that
 * waits behind a message of another type, it waits as long as workers bring such messages to the head. */
#include "cli/outbox/discard_type.h"

#include <string.h>

#include "base/arena.h"
#include "base/clock.h"
#include "base/error.h"
#include "cli/core/record.h"
#include "trilha/delayed.h"
#include "trilha/inspect.h"
#include "view/object.h"

enum { PAGE_ROWS = 1000, IDLE_MS = 5000, POLL_MS = 250 };

typedef struct candidate {
  trilha_text id, destination, due_at;
  bool is_untried; /* no handler may have run for it */
} candidate;

typedef struct counts {
  int64_t waiting, delayed;
  bool is_shared; /* delayed ones go to other destinations too, and a cancellation would be for all */
  bool is_routed;
} counts;

typedef struct sweep {
  trilha_cli *cli;
  trilha_outbox *outbox;
  trilha_outbox_operation operation;
  trilha_text type, version;
  int64_t started_us; /* later messages stay, or a running producer would never let it end */
  counts left;
  int64_t discarded, cancelled;
  trilha_error refusal; /* the first of the last pass */
  /* One page. A visitor must not call Trilha, so the messages are changed after it. */
  trilha_arena arena;
  candidate page[PAGE_ROWS];
  size_t count;
  int64_t rows, place;
} sweep;

static bool matches(trilha_text wanted, trilha_text value) {
  return wanted.data == NULL || trilha_text_equal(wanted, value);
}

static bool is_earlier(const sweep *s, trilha_text time) {
  int64_t us = 0;
  return trilha_timestamp_parse(time, &us) && us <= s->started_us;
}

static trilha_status add_counts(void *user, const trilha_backlog_type *row) {
  sweep *s = user;
  const bool is_here = matches(s->operation.destination, row->destination);
  if (!trilha_text_equal(row->message_type, s->type)) return TRILHA_OK;
  s->left.is_routed |= is_here && row->routed;
  if (!matches(s->version, row->version)) return TRILHA_OK;
  s->left.is_shared |= !is_here && row->delayed > 0;
  s->left.waiting += is_here ? row->waiting : 0;
  s->left.delayed += is_here ? row->delayed : 0;
  return TRILHA_OK;
}

static trilha_status count_left(sweep *s, bool all_delayed, trilha_error *error) {
  s->left = (counts){0};
  return trilha_inspect_backlog_types(s->outbox, all_delayed, add_counts, s, error);
}

static void begin_page(sweep *s) {
  trilha_arena_done(&s->arena);
  s->arena = (trilha_arena){0};
  s->count = 0;
  s->rows = 0;
}

static trilha_status keep(sweep *s, candidate kept) {
  trilha_text *const texts[] = {&kept.id, &kept.destination, &kept.due_at};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (texts[i]->data != NULL && (texts[i]->data = trilha_arena_copy(&s->arena, *texts[i])) == NULL)
      return TRILHA_NO_MEMORY;
  s->page[s->count++] = kept;
  return TRILHA_OK;
}

/* --- delayed messages --------------------------------------------------------------------------------------------- */

static trilha_status note_delayed(void *user, const trilha_delayed_message *message) {
  sweep *s = user;
  if (!matches(s->version, message->version) || !is_earlier(s, message->written_at)) return TRILHA_OK;
  return keep(s, (candidate){.id = message->message_id});
}

static trilha_status cancel_delayed(sweep *s, trilha_error *error) {
  char after[TRILHA_DELAYED_CURSOR_SIZE] = "", next[TRILHA_DELAYED_CURSOR_SIZE];
  do {
    const trilha_delayed_filter filter = {.message_type = s->type, .after = trilha_text_of(after), .limit = PAGE_ROWS};
    begin_page(s);
    const trilha_status status = trilha_outbox_delayed_list(s->outbox, &filter, note_delayed, s, next, error);
    if (status != TRILHA_OK) return status;
    for (size_t i = 0; i < s->count; i++) {
      trilha_error own = {0};
      if (trilha_outbox_delayed_cancel(s->outbox, s->page[i].id, s->operation.user, s->operation.reason, &own) ==
          TRILHA_OK)
        s->cancelled++;
      else if (strcmp(own.code, "MESSAGE_NOT_FOUND") != 0) /* it has become due */
        return trilha_error_copy(error, &own);
    }
    memcpy(after, next, sizeof after);
  } while (after[0] != '\0');
  return TRILHA_OK;
}

/* --- waiting messages --------------------------------------------------------------------------------------------- */

static trilha_status note_head(void *user, const trilha_outbox_lane *lane) {
  sweep *s = user;
  s->rows++;
  s->place = lane->place;
  if (!trilha_text_equal(lane->message_type, s->type) || !is_earlier(s, lane->head_at)) return TRILHA_OK;
  if (trilha_text_is(lane->status, "Dispatching")) return TRILHA_OK; /* a later pass sees how the attempt ended */
  /* An owner is left of a lease that ran out, so its worker may have sent the message. */
  const bool only_waits = lane->error_code.size == 0 || trilha_text_is(lane->error_code, "HANDLER_MOVING");
  const bool is_untried = lane->owner.data == NULL &&
                          (trilha_text_is(lane->error_code, "NO_HANDLER") || (only_waits && lane->attempts == 0));
  return keep(s, (candidate){lane->message_id, lane->destination, lane->due_at, is_untried});
}

typedef struct version_check {
  trilha_text wanted;
  bool differs;
} version_check;

static trilha_status compare_version(void *user, const trilha_outbox_entry *entry) {
  version_check *check = user;
  check->differs = !matches(check->wanted, entry->version);
  return TRILHA_OK;
}

static trilha_status discard_head(sweep *s, const candidate *head, trilha_error *error) {
  version_check version = {.wanted = s->version};
  trilha_error own = {0};
  trilha_status status =
      s->version.data == NULL ? TRILHA_OK : trilha_outbox_message(s->outbox, head->id, compare_version, &version, &own);
  if (version.differs) return TRILHA_OK;
  trilha_outbox_operation operation = s->operation;
  operation.message_id = head->id;
  operation.destination = head->destination;
  operation.due_at = head->due_at;
  if (operation.reconciliation.size == 0 && head->is_untried)
    operation.reconciliation = TRILHA_TEXT("it was waiting for a handler");
  if (status == TRILHA_OK) status = trilha_outbox_discard(s->outbox, &operation, NULL, &own);
  s->discarded += status == TRILHA_OK;
  if (status == TRILHA_OK || status == TRILHA_NOT_FOUND) return TRILHA_OK;
  if (status != TRILHA_CONFLICT) return trilha_error_copy(error, &own);
  if (strcmp(own.code, "RECONCILIATION_MISSING") == 0) s->refusal = own; /* other conflicts pass with an attempt */
  return TRILHA_OK;
}

static trilha_status discard_heads(sweep *s, trilha_error *error) {
  trilha_outbox_lanes_filter filter = {.destination = s->operation.destination, .limit = PAGE_ROWS, .by_place = true};
  trilha_status status;
  s->refusal = (trilha_error){0};
  do {
    begin_page(s);
    status = trilha_outbox_lanes(s->outbox, &filter, note_head, s, error);
    for (size_t i = 0; status == TRILHA_OK && i < s->count; i++) status = discard_head(s, &s->page[i], error);
    filter.after_place = s->place;
    trilha_cli_progress_show(s->cli, s->discarded, (trilha_cli_words){"messages", "mensagens"});
  } while (status == TRILHA_OK && s->rows == PAGE_ROWS);
  return status;
}

static trilha_status discard_waiting(sweep *s, trilha_error *error) {
  trilha_deadline idle = trilha_deadline_in_ms(IDLE_MS);
  for (;;) {
    const int64_t before = s->discarded;
    trilha_status status = discard_heads(s, error);
    if (status != TRILHA_OK) return status;
    if (s->discarded > before) {
      idle = trilha_deadline_in_ms(IDLE_MS);
      continue;
    }
    status = count_left(s, false, error);
    if (status != TRILHA_OK || s->left.waiting == 0 || trilha_deadline_passed(idle)) return status;
    trilha_clock_sleep_ms(POLL_MS);
  }
}

/* --- the command -------------------------------------------------------------------------------------------------- */

static void result_members(trilha_buffer *out, const sweep *s, bool dry_run) {
  trilha_json_put_bool(out, "dry_run", dry_run);
  trilha_json_put_number(out, "discarded", s->discarded);
  trilha_json_put_number(out, "cancelled", s->cancelled);
  trilha_json_put_number(out, "waiting", s->left.waiting);
  trilha_json_put_number(out, "delayed", s->left.delayed);
}

static void print_result(trilha_cli *cli, const sweep *s, bool dry_run) {
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, result_members, s, dry_run);
  else if (dry_run)
    trilha_cli_tell(cli, "waiting messages: %lld, delayed: %lld; add --yes to discard them for good\n",
                    "mensagens em espera: %lld, adiadas: %lld; acrescente --yes para descartá-las de vez\n",
                    (long long)s->left.waiting, (long long)s->left.delayed);
  else
    trilha_cli_tell(cli, "%lld discarded, %lld delayed cancelled\n", "%lld descartadas, %lld adiadas canceladas\n",
                    (long long)s->discarded, (long long)s->cancelled);
  if (!dry_run && s->left.waiting > 0)
    trilha_cli_say(cli, "%lld still wait, such as behind other messages; repeat the command when those are delivered",
                   "%lld ainda esperam, por exemplo atrás de outras mensagens; repita o comando após a entrega dessas",
                   (long long)s->left.waiting);
  if (s->left.is_shared && s->left.delayed > 0)
    trilha_cli_say(cli,
                   "the delayed ones stay, because other destinations get them too; remove this destination's route, "
                   "or leave out --destination to discard the type everywhere",
                   "as adiadas ficam, pois outros destinos também as recebem; remova a rota deste destino, ou omita "
                   "--destination para descartar o tipo em todos");
  if (s->left.is_routed && s->version.data == NULL)
    trilha_cli_say(cli, "the type still has its route, so new messages of it can follow",
                   "o tipo ainda tem sua rota, então novas mensagens dele podem chegar");
}

static trilha_status discard_all(sweep *s, trilha_error *error) {
  trilha_status status = s->left.delayed > 0 && !s->left.is_shared ? cancel_delayed(s, error) : TRILHA_OK;
  if (status == TRILHA_OK) status = discard_waiting(s, error);
  if (status == TRILHA_OK) status = count_left(s, true, error);
  return status == TRILHA_OK && s->refusal.status != TRILHA_OK ? trilha_error_copy(error, &s->refusal) : status;
}

trilha_status trilha_cli_discard_type(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                      const trilha_outbox_operation *operation, trilha_error *error) {
  const bool dry_run = cli->dry_run || !trilha_cli_has(args, "yes");
  sweep s = {.cli = cli,
             .outbox = outbox,
             .operation = *operation,
             .type = trilha_cli_text(args, "all-of-type"),
             .version = trilha_cli_text(args, "type-version"),
             .started_us = trilha_clock_wall_us()};
  trilha_status status = count_left(&s, true, error);
  if (status != TRILHA_OK) return status;
  trilha_cli_progress_begin(cli);
  if (!dry_run) status = discard_all(&s, error);
  trilha_cli_progress_hide(cli);
  print_result(cli, &s, dry_run);
  trilha_arena_done(&s.arena);
  return status;
}
