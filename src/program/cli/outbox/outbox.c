/* cli/outbox/outbox: a producer's outbox: installing, routes, and what operators see and do. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/store_url.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/core/sqlite_warning.h"
#include "cli/log/scripts.h"
#include "cli/outbox/attempts.h"
#include "cli/outbox/lanes_table.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/restore/notice.h"
#include "trilha/setup.h"
#include "view/outbox.h"
#include "view/quota_holders.h"

enum { LANES_DEFAULT = 100 };

trilha_outbox_options trilha_cli_outbox_options(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_options shared = trilha_cli_options(cli);
  cli->of_outbox = true;
  return (trilha_outbox_options){.url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url,
                                 .schema = trilha_cli_value(args, "schema"),
                                 .diagnostics = shared.diagnostics};
}

int trilha_cli_with_outbox(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_outbox_work work) {
  trilha_outbox_options options = trilha_cli_outbox_options(cli, args);
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&options, &outbox, &error);
  if (status == TRILHA_OK) status = work(cli, args, outbox, &error);
  trilha_outbox_close(outbox);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* --- installing --------------------------------------------------------------------------------------------------- */

static void on_migration(void *user, const char *name, const char *what) {
  trilha_cli *cli = user;
  if (!cli->json) {
    /* Somebody who upgrades and forgets --store would otherwise take a second, empty outbox for the old one. */
    if (cli->store_url == NULL && strcmp(name, "20261130030000_outbox") == 0 && strcmp(what, "applied") == 0)
      trilha_cli_tell(cli, "a new outbox in trilha.db; to upgrade one in another database, pass --store\n",
                      "um outbox novo em trilha.db; para atualizar um de outro banco, use --store\n");
    trilha_cli_putf(&cli->out, "%s: %s\n", name, trilha_cli_choose(cli, trilha_cli_migration_words(what)));
    return;
  }
  trilha_cli_puts(&cli->out, "{");
  trilha_cli_put_json_member(&cli->out, true, "migration", trilha_text_of(name));
  trilha_cli_put_json_member(&cli->out, false, "what", trilha_text_of(what));
  trilha_cli_puts(&cli->out, "}\n");
}

static trilha_status install(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  trilha_status status = trilha_outbox_install(outbox, cli->dry_run, on_migration, cli, error);
  if (status == TRILHA_OK) trilha_cli_warn_of_sqlite_bug(cli);
  return status;
}

static int print_sql(trilha_cli *cli, const trilha_cli_args *args) {
  char *sql = NULL;
  trilha_error error = {0};
  bool postgres =
      cli->store_url != NULL && (strncmp(cli->store_url, "postgres", 8) == 0 ||
                                 trilha_store_url_kind(trilha_text_of(cli->store_url)) == TRILHA_STORE_KIND_POSTGRES);
  if (trilha_outbox_install_sql(postgres ? "postgresql" : "sqlite", trilha_cli_value(args, "schema"), &sql, &error) !=
      TRILHA_OK)
    return trilha_cli_fail(cli, &error);
  trilha_cli_puts(&cli->out, sql);
  trilha_free(sql);
  return TRILHA_EXIT_OK;
}

static int trilha_cli_run_outbox_install(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_wants_scripts(args)) return trilha_cli_run_scripts(cli, args, true);
  return trilha_cli_has(args, "print-sql") ? print_sql(cli, args) : trilha_cli_with_outbox(cli, args, install);
}

static trilha_status grant(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const char *role = args->operands[0], *duty = trilha_cli_value(args, "duty");
  const trilha_outbox_options place = trilha_cli_outbox_options(cli, args);
  const trilha_duty_options change = {sizeof change, place.url, place.schema, role, duty, &place.diagnostics};
  trilha_status status = place.schema != NULL
                             ? trilha_grant(&change, error)
                             : trilha_outbox_grant(outbox, trilha_text_of(role), trilha_text_of(duty), error);
  if (status != TRILHA_OK) return status;
  trilha_cli_tell(cli, SAY_OUTBOX_GRANTED, role, duty);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static int trilha_cli_run_outbox_grant(trilha_cli *cli, const trilha_cli_args *args) {
  if (!trilha_cli_has(args, "duty")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "duty");
  return trilha_cli_with_outbox(cli, args, grant);
}

/* --- routes ----------------------------------------------------------------------------------------------------------
 */

typedef struct removed_route {
  trilha_cli *cli;
  const char *destination;
} removed_route;

static trilha_status warn_of_lanes(void *user, const trilha_outbox_standing *s) {
  const removed_route *route = user;
  int64_t lanes = s->ready + s->waiting + s->held + s->leased + s->dead;
  if (lanes > 0 && trilha_text_is(s->destination, route->destination))
    trilha_cli_say(route->cli, SAY_ROUTE_LEAVES_LANES, (long long)lanes, route->destination);
  return TRILHA_OK;
}

static trilha_status route(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const char *pattern = args->operands[0], *destination = args->operands[1];
  bool remove = trilha_cli_has(args, "remove");
  trilha_status status =
      remove ? trilha_outbox_route_remove(outbox, trilha_text_of(pattern), trilha_text_of(destination), error)
             : trilha_outbox_route_add(outbox, trilha_text_of(pattern), trilha_text_of(destination), error);
  if (status != TRILHA_OK) return status;
  if (remove)
    trilha_cli_tell(cli, SAY_ROUTE_REMOVED, pattern, destination);
  else
    trilha_cli_tell(cli, SAY_ROUTE_ADDED, pattern, destination);
  trilha_cli_puts(&cli->out, "\n");
  removed_route removed = {cli, destination};
  status = remove ? trilha_outbox_status(outbox, warn_of_lanes, &removed, error) : TRILHA_OK;
  /* The route is gone, even if an outbox that is not upgraded yet cannot count its lanes. */
  return status != TRILHA_OK && strcmp(error->code, "OUTBOX_NOT_INSTALLED") == 0 ? TRILHA_OK : status;
}

static int trilha_cli_run_outbox_route(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, route);
}

static trilha_status put_route(void *user, trilha_text pattern, trilha_text destination) {
  static const char *const members[] = {"type_pattern", "destination"};
  const trilha_text texts[] = {pattern, destination};
  trilha_cli_rows_put(user, members, texts, 2);
  return TRILHA_OK;
}

static trilha_status routes(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TYPE", "DESTINATION"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, 2);
  trilha_status status = trilha_outbox_routes(outbox, put_route, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_ROUTES});
  return status;
}

static int trilha_cli_run_outbox_routes(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, routes);
}

/* --- how it stands ---------------------------------------------------------------------------------------------------
 */

/* Below the rows, for people: with --json each row says it. */
static void tell_quotas(trilha_cli *cli, const trilha_quota_holders *all) {
  for (size_t i = 0; i < all->count; i++) {
    const trilha_outbox_quota *q = &all->all[i];
    trilha_cli_hint(cli, SAY_AT_QUOTA, (int)q->tenant_id.size, q->tenant_id.data, (int)q->destination.size,
                    q->destination.data, (long long)q->leases, (long long)q->quota);
  }
}

typedef struct standing_rows {
  trilha_cli_rows rows;
  trilha_quota_holders quotas;
} standing_rows;

static trilha_status put_standing(void *user, const trilha_outbox_standing *s) {
  standing_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  const int64_t numbers[] = {s->ready, s->waiting, s->held, s->leased, s->dead};
  r->count++;
  if (!r->cli->json) {
    trilha_cli_table_add(&r->table, s->destination);
    for (size_t i = 0; i < 5; i++) trilha_cli_table_add_number(&r->table, numbers[i]);
    trilha_cli_table_add(&r->table, s->head_at);
    trilha_cli_table_add(&r->table, s->held_because);
    return TRILHA_OK;
  }
  TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_standing, s, &all->quotas);
  return TRILHA_OK;
}

static trilha_status standing(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                              trilha_error *error) {
  static const char *const headings[] = {"DESTINATION", "READY", "WAITING",     "HELD",
                                         "LEASED",      "DEAD",  "OLDEST_HEAD", "HELD_BECAUSE"};
  standing_rows all = {0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  for (size_t i = 1; i <= 5; i++) all.rows.table.right[i] = true;
  trilha_status status = trilha_quota_holders_read(outbox, &all.quotas, error);
  if (status == TRILHA_OK) status = trilha_outbox_status(outbox, put_standing, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_DESTINATIONS});
  if (status == TRILHA_OK && !cli->json) {
    tell_quotas(cli, &all.quotas);
    trilha_cli_hint_refusals(cli, outbox);
    trilha_cli_hint_losses(cli, outbox);
    trilha_cli_hint_restore(cli, outbox);
    trilha_cli_hint_receiver(cli, NULL, outbox);
  }
  trilha_quota_holders_done(&all.quotas);
  return status;
}

typedef struct tenant_rows {
  trilha_cli_rows rows;
  int64_t rest; /* tenants that are not told */
} tenant_rows;

static trilha_status put_tenant(void *user, const trilha_outbox_gauge *gauge) {
  tenant_rows *all = user;
  trilha_cli_rows *r = &all->rows;
  if (trilha_text_is(gauge->name, "tenants_rest")) all->rest = gauge->value;
  if (!trilha_text_is(gauge->name, "tenant")) return TRILHA_OK;
  r->count++;
  if (!r->cli->json) {
    trilha_cli_table_add(&r->table, gauge->label);
    trilha_cli_table_add_number(&r->table, gauge->value);
    return TRILHA_OK;
  }
  trilha_cli_puts(&r->cli->out, "{");
  trilha_cli_put_json_member(&r->cli->out, true, "tenant_id", gauge->label);
  trilha_cli_putf(&r->cli->out, ",\"lanes\":%lld}\n", (long long)gauge->value);
  return TRILHA_OK;
}

/* The most first, as many as the gauges tell (ruling R35). */
static trilha_status tenants(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TENANT", "LANES"};
  tenant_rows all = {.rest = 0};
  trilha_cli_rows_begin(&all.rows, cli, headings, sizeof headings / sizeof headings[0]);
  all.rows.table.right[1] = true;
  trilha_status status = trilha_outbox_gauges(outbox, put_tenant, &all, error);
  trilha_cli_rows_end(&all.rows, status, (trilha_cli_words){SAY_NO_LANES});
  if (status == TRILHA_OK && !cli->json && all.rest > 0) trilha_cli_hint(cli, SAY_TENANTS_REST, (long long)all.rest);
  return status;
}

static int trilha_cli_run_outbox_status(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, trilha_cli_has(args, "tenants") ? tenants : standing);
}

/* The rows of a list of lanes, where it ends, and which holds were among them. */
typedef struct lane_rows {
  trilha_cli_rows rows;
  trilha_cli_table *narrow; /* NULL: the rows have all columns */
  int64_t last;
  bool path, gone, open, route, restore, paused, other;
} lane_rows;

static void note_hold(lane_rows *l, trilha_text held) {
  if (held.data == NULL) return;
  bool *seen = trilha_text_is(held, "PATH_HELD")            ? &l->path
               : trilha_text_is(held, "ENDPOINT_GONE")      ? &l->gone
               : trilha_text_is(held, "BREAKER_OPEN")       ? &l->open
               : trilha_text_is(held, "ROUTE_REMOVED")      ? &l->route
               : trilha_text_is(held, "DISPATCH_HELD")      ? &l->restore
               : trilha_text_is(held, "DESTINATION_PAUSED") ? &l->paused
                                                            : &l->other;
  *seen = true;
}

/* Why held lanes are, and what ends it. */
static void tell_holds(trilha_cli *cli, trilha_outbox *outbox, const lane_rows *l) {
  if (l->paused)
    trilha_cli_hint(cli, "an operator paused the destination: `trilha outbox resume` ends that",
                    "um operador pausou o destino: `trilha outbox resume` encerra a pausa");
  if (l->path) trilha_cli_hint(cli, SAY_HELD_PATH);
  if (l->gone) trilha_cli_hint(cli, SAY_HELD_GONE);
  if (l->open) trilha_cli_hint(cli, SAY_HELD_OPEN);
  if (l->open) trilha_cli_hint_refusals(cli, outbox);
  if (l->open) trilha_cli_hint_losses(cli, outbox);
  if (l->restore) trilha_cli_hint(cli, SAY_HELD_RESTORE);
  if (l->route) trilha_cli_hint(cli, SAY_HELD_ROUTE);
  if (l->other) trilha_cli_hint(cli, SAY_HELD_OTHER);
}

static trilha_status put_lane(void *user, const trilha_outbox_lane *lane) {
  lane_rows *l = user;
  trilha_cli_rows *r = &l->rows;
  r->count++;
  l->last = lane->place;
  note_hold(l, lane->held);
  if (r->cli->json) {
    TRILHA_CLI_PUT_RECORD(r->cli, trilha_view_lane, lane);
    return TRILHA_OK;
  }
  if (l->narrow != NULL) {
    trilha_cli_lanes_table_add(l->narrow, lane);
    return TRILHA_OK;
  }
  trilha_cli_table_add(&r->table, lane->status);
  trilha_cli_table_add(&r->table, lane->destination);
  trilha_cli_table_add(&r->table, lane->tenant_id);
  trilha_cli_table_add(&r->table, lane->aggregate_type);
  trilha_cli_table_add(&r->table, lane->aggregate_key);
  trilha_cli_table_add_number(&r->table, lane->head_sequence);
  trilha_cli_table_add_number(&r->table, lane->behind);
  trilha_cli_table_add_number(&r->table, lane->attempts);
  trilha_cli_table_add(&r->table, lane->message_id);
  trilha_cli_table_add(&r->table, lane->held);
  trilha_cli_table_add(&r->table, lane->error_code);
  trilha_cli_table_add(&r->table, lane->error_text);
  return TRILHA_OK;
}

static trilha_status lanes(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"STATUS", "DESTINATION", "TENANT",     "AGGREGATE", "KEY",  "HEAD",
                                         "BEHIND", "ATTEMPTS",    "MESSAGE_ID", "HELD",      "CODE", "ERROR"};
  const trilha_outbox_lanes_filter filter = {.tenant_id = trilha_cli_text(args, "tenant"),
                                             .destination = trilha_cli_text(args, "destination"),
                                             .status = trilha_cli_text(args, "status"),
                                             .error_code = trilha_cli_text(args, "code"),
                                             .limit = trilha_cli_number(args, "limit", LANES_DEFAULT),
                                             .by_place = trilha_cli_has(args, "after"),
                                             .after_place = trilha_cli_number(args, "after", 0)};
  trilha_cli_table narrow;
  trilha_cli_lanes_table_init(&narrow);
  lane_rows l = {.narrow = cli->json || trilha_cli_has(args, "wide") ? NULL : &narrow};
  trilha_cli_rows_begin(&l.rows, cli, headings, sizeof headings / sizeof headings[0]);
  l.rows.table.right[5] = l.rows.table.right[6] = l.rows.table.right[7] = l.rows.table.firm[8] = true;
  trilha_status status = trilha_outbox_lanes(outbox, &filter, put_lane, &l, error);
  if (status == TRILHA_OK && l.narrow != NULL && l.rows.count > 0) {
    trilha_cli_lanes_table_print(cli, outbox, &narrow);
    trilha_cli_table_done(&l.rows.table);
  } else {
    trilha_cli_rows_end(&l.rows, status, (trilha_cli_words){SAY_NO_LANES});
  }
  trilha_cli_table_done(&narrow);
  if (status != TRILHA_OK || cli->json) return status;
  tell_holds(cli, outbox, &l);
  int64_t most = filter.limit < TRILHA_OUTBOX_LANES_MAX ? filter.limit : TRILHA_OUTBOX_LANES_MAX;
  if ((int64_t)l.rows.count >= most) trilha_cli_hint(cli, SAY_LANES_NEXT, (long long)(filter.by_place ? l.last : 0));
  return status;
}

static int trilha_cli_run_outbox_lanes(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, lanes);
}

/* --- one message
 * ------------------------------------------------------------------------------------------------------ */

typedef struct shown {
  trilha_cli *cli;
  bool any;
} shown;

static void put_field(trilha_cli *cli, const char *name, trilha_text value) {
  if (value.data == NULL) return;
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_DIM);
  trilha_cli_putf(&cli->out, "%-20s", name);
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_put_safe(&cli->out, value);
  trilha_cli_puts(&cli->out, "\n");
}

static void put_number_field(trilha_cli *cli, const char *name, int64_t number) {
  char text[24];
  snprintf(text, sizeof text, "%lld", (long long)number);
  put_field(cli, name, trilha_text_of(text));
}

typedef struct named_text {
  const char *name;
  trilha_text value;
} named_text;

static void entry_members(trilha_buffer *out, const trilha_outbox_entry *e) {
  trilha_view_message(out, e);
  trilha_view_delivery(out, e);
}

static trilha_status put_entry(void *user, const trilha_outbox_entry *e) {
  shown *s = user;
  trilha_cli *cli = s->cli;
  const named_text message[] = {{"tenant_id", e->tenant_id},
                                {"company_id", e->company_id},
                                {"aggregate_type", e->aggregate_type},
                                {"aggregate_key", e->aggregate_key},
                                {"message_type", e->message_type},
                                {"version", e->version},
                                {"origin", e->origin},
                                {"correlation_id", e->correlation_id},
                                {"causation_id", e->causation_id},
                                {"traceparent", e->traceparent},
                                {"occurred_at", e->occurred_at},
                                {"created_at", e->created_at},
                                {"payload_sha256", e->payload_sha256}};
  const named_text delivery[] = {{"destination", e->destination},
                                 {"status", e->status},
                                 {"held", e->held},
                                 {"next_attempt_at", e->next_attempt_at},
                                 {"lease_until", e->lease_until},
                                 {"dispatched_at", e->dispatched_at},
                                 {"received_at", e->received_at},
                                 {"applied_at", e->applied_at},
                                 {"said", e->said},
                                 {"said_at", e->said_at}};
  enum { MESSAGE = sizeof message / sizeof message[0], DELIVERY = sizeof delivery / sizeof delivery[0] };
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, entry_members, e);
    return TRILHA_OK;
  }
  for (size_t i = 0; !s->any && i < MESSAGE; i++) put_field(cli, message[i].name, message[i].value);
  if (!s->any) put_number_field(cli, "aggregate_sequence", e->aggregate_sequence);
  if (!s->any) put_number_field(cli, "payload_bytes", e->payload_bytes);
  if (!s->any) put_number_field(cli, "revision", e->revision);
  s->any = true;
  trilha_cli_puts(&cli->out, "\n");
  for (size_t i = 0; i < DELIVERY; i++) put_field(cli, delivery[i].name, delivery[i].value);
  if (e->dispatched_revision > 0) put_number_field(cli, "dispatched_revision", e->dispatched_revision);
  put_number_field(cli, "attempts", e->attempts);
  return TRILHA_OK;
}

static trilha_status put_revision(void *user, const trilha_outbox_revision *r) {
  trilha_cli *cli = user;
  const named_text texts[] = {{"at", r->at},
                              {"user", r->user},
                              {"reason", r->reason},
                              {"payload_sha256", r->payload_sha256},
                              {"accepted", r->accepted},
                              {"diff", r->diff}};
  if (!cli->json) {
    trilha_cli_puts(&cli->out, "\n");
    put_number_field(cli, "revision", r->revision);
    put_number_field(cli, "payload_bytes", r->payload_bytes);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) put_field(cli, texts[i].name, texts[i].value);
    return TRILHA_OK;
  }
  TRILHA_CLI_PUT_RECORD(cli, trilha_view_revision, r);
  return TRILHA_OK;
}

static trilha_status put_receipt(void *user, const trilha_outbox_receipt *r) {
  trilha_cli *cli = user;
  const named_text texts[] = {{"destination", r->destination},
                              {"fact", r->fact},
                              {"operation_id", r->operation_id},
                              {"stated_at", r->stated_at},
                              {"recorded_at", r->recorded_at},
                              {"source", r->source},
                              {"user", r->user},
                              {"note", r->note}};
  enum { TEXTS = sizeof texts / sizeof texts[0] };
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_receipt, r);
    return TRILHA_OK;
  }
  trilha_cli_puts(&cli->out, "\n");
  for (size_t i = 0; i < TEXTS; i++) put_field(cli, texts[i].name, texts[i].value);
  put_number_field(cli, "revision", r->revision);
  return TRILHA_OK;
}

static trilha_status reveal(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  char name[256], *payload = NULL;
  trilha_status status =
      trilha_outbox_reveal(outbox, trilha_text_of(args->operands[0]), trilha_cli_number(args, "revision", 0),
                           trilha_cli_user(name, sizeof name), trilha_cli_text(args, "reason"), &payload, NULL, error);
  if (status != TRILHA_OK) return status;
  if (cli->out.terminal)
    trilha_cli_put_safe(&cli->out, trilha_text_of(payload));
  else
    trilha_cli_puts(&cli->out, payload); /* byte for byte, so that it can be corrected */
  trilha_cli_puts(&cli->out, "\n");
  trilha_free(payload);
  return TRILHA_OK;
}

static trilha_status show(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const trilha_text id = trilha_text_of(args->operands[0]);
  shown s = {.cli = cli};
  if (trilha_cli_has(args, "reveal")) return reveal(cli, args, outbox, error);
  if (trilha_cli_has(args, "revisions")) return trilha_outbox_revisions(outbox, id, put_revision, cli, error);
  if (trilha_cli_has(args, "receipts")) return trilha_outbox_receipts(outbox, id, put_receipt, cli, error);
  if (trilha_cli_has(args, "attempts")) return trilha_cli_put_attempts(cli, outbox, id, false, error);
  trilha_status status = trilha_outbox_message(outbox, id, put_entry, &s, error);
  return status != TRILHA_OK || cli->json ? status : trilha_cli_put_attempts(cli, outbox, id, true, error);
}

static int trilha_cli_run_outbox_show(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_has(args, "reveal") && trilha_cli_text(args, "reason").size == 0)
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  return trilha_cli_with_outbox(cli, args, show);
}

/* clang-format off */
static const trilha_cli_option outbox_install_options[] = {
    SCHEMA,
    {"print-sql", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"print the SQL instead, for the producer's own migrations", "mostrar o SQL em vez disso, para as migrações do próprio produtor"}},
    TRILHA_CLI_SCRIPT_OPTIONS,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_install =
  {.noun = "outbox",
   .name = "install",
   .summary = {"create or upgrade a producer's outbox and inbox", "criar ou atualizar outbox e inbox de um produtor"},
   .explains = {"Creates the tables, and on PostgreSQL the functions, in the producer's own schema, in one "
                "transaction. It is safe to run again. --store names the producer's database, which needs no "
                "event log.",
                "Cria as tabelas, e no PostgreSQL as funções, no schema do próprio produtor, em uma "
                "transação. Pode ser repetido com segurança. --store indica o banco do produtor, que não "
                "precisa ter um log de eventos."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = outbox_install_options,
   .examples = {{"trilha outbox install --store postgresql://billing@localhost/app --schema billing",
                 {"in the schema billing", "no schema billing"}},
                {"trilha outbox install --store postgresql: --schema billing --print-sql > outbox.sql",
                 {"for billing's own migrations", "para as migrações do próprio billing"}}},
   .run = trilha_cli_run_outbox_install};

static const trilha_cli_option outbox_grant_options[] = {
    SCHEMA,
    {"duty", 0, TRILHA_CLI_TEXT, false, 0, "DUTY",
     {"producer, relay, consumer, operator or reader (required)",
      "producer, relay, consumer, operator ou reader (obrigatório)"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_grant =
  {.noun = "outbox",
   .name = "grant",
   .summary = {"grant a database role a duty in the outbox", "conceder a um papel do banco uma função no outbox"},
   .explains = {"PostgreSQL: grants ROLE the privileges of one duty. A producer enqueues. A relay delivers, and cannot enqueue. A consumer accepts messages into the inbox. An operator inspects, retries and discards. No duty gives direct access to a table.",
                "PostgreSQL: concede a ROLE os privilégios de uma função. Um producer enfileira. Um relay "
                "entrega e não pode enfileirar. Um consumer aceita mensagens no inbox. Um operator "
                "inspeciona, repete e descarta. Nenhuma função dá acesso direto a uma tabela."},
   .operands = "ROLE",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_grant_options,
   .examples = {{"trilha outbox grant billing_app --store postgresql://owner@localhost/app --schema billing --duty producer",
                 {"let the application enqueue", "permitir que a aplicação enfileire"}}},
   .run = trilha_cli_run_outbox_grant};

static const trilha_cli_option outbox_route_options[] = {
    SCHEMA, {"remove", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"remove the route", "remover a rota"}}, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_route =
  {.noun = "outbox",
   .name = "route",
   .summary = {"route message types to a destination", "rotear tipos de mensagem para um destino"},
   .explains = {"PATTERN is a type, a prefix followed by *, or *. Enqueueing a type without a route fails. Messages that are already in the outbox keep their destinations.",
                "PATTERN é um tipo, um prefixo seguido de *, ou *. Enfileirar um tipo sem rota falha. As "
                "mensagens que já estão no outbox mantêm seus destinos."},
   .operands = "PATTERN DESTINATION",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 2,
   .operands_max = 2,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_route_options,
   .examples = {{"trilha outbox route 'invoice.*' erp --schema billing",
                 {"all types of invoices to erp", "todos os tipos de faturas para erp"}}},
   .run = trilha_cli_run_outbox_route};

static const trilha_cli_option outbox_schema_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_routes =
  {.noun = "outbox",
   .name = "routes",
   .summary = {"list the routes", "listar as rotas"},
   .explains = {"Lists which types go to which destination.", "Lista quais tipos vão para qual destino."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_schema_options,
   .run = trilha_cli_run_outbox_routes};

static const trilha_cli_option outbox_status_options[] = {
    SCHEMA, {"tenants", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"count lanes by tenant instead, for the 100 largest", "contar as faixas por tenant, para os 100 maiores"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_status =
  {.noun = "outbox",
   .name = "status",
   .summary = {"count each destination's lanes by state", "contar as faixas de cada destino por estado"},
   .explains = {"Counts each destination's lanes that are ready, waiting for a retry, held, being sent and dead, and shows the age of the oldest head. A lane is the queue of one aggregate's messages for one destination. Tenants that are at their quota are named.",
                "Conta as faixas de cada destino que estão prontas, à espera de nova tentativa, retidas, em "
                "envio e bloqueadas por dead letter, e mostra a idade da mensagem mais antiga no início de "
                "uma faixa. Uma faixa (lane) é a fila das mensagens de um agregado para um destino. Indica "
                "também os tenants que atingiram a cota."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_status_options,
   .run = trilha_cli_run_outbox_status};

static const trilha_cli_option outbox_lanes_options[] = {
    SCHEMA,
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"only of this tenant", "só deste tenant"}},
    DESTINATION("only to this destination", "só para este destino"),
    {"status", 0, TRILHA_CLI_TEXT, false, 0, "STATUS",
     {"only with a head that is Pending, Dispatching, Failed or DeadLettered", "só faixas cuja primeira mensagem está Pending, Dispatching, Failed ou DeadLettered"}},
    {"code", 0, TRILHA_CLI_TEXT, false, 0, "CODE",
     {"only lanes that failed or are held with this error code", "só faixas que falharam ou estão retidas com este código de erro"}},
    {"wide", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"one line for each lane, with all columns and whole ids", "uma linha por faixa, com todas as colunas e ids inteiros"}},
    {"after", 0, TRILHA_CLI_NUMBER, false, 0, "PLACE",
     {"paginate: pass 0, then the `place` of the last row, shown by --json", "paginar: informe 0 e depois o `place` da última linha, que --json mostra"}},
    {"limit", 'l', TRILHA_CLI_NUMBER, false, 1, "N", {"maximum number of rows; default 100, at most 1000", "máximo de linhas; padrão 100, no máximo 1000"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_lanes =
  {.noun = "outbox",
   .name = "lanes",
   .summary = {"list waiting lanes and their errors", "listar as faixas em espera e seus erros"},
   .explains = {"Lists the lanes that have undelivered messages: dead ones first, then failing ones. A lane's first message, its head, blocks the rest. A dead head stays until you use `trilha outbox retry`, `correct` or `discard`. HELD gives the reason why a lane is paused, and the lines above the list say how to end each hold.",
                "Lista as faixas com mensagens não entregues: primeiro as bloqueadas por dead letter, depois "
                "as que estão falhando. A primeira mensagem de uma faixa (head) bloqueia as demais. Uma dead "
                "letter fica ali até você usar `trilha outbox retry`, `correct` ou `discard`. HELD dá o "
                "motivo de uma faixa estar retida, e as linhas acima da lista dizem como liberá-la."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_lanes_options,
   .examples = {{"trilha outbox lanes --schema billing --status DeadLettered",
                 {"what needs an operator", "o que precisa de um operador"}}},
   .run = trilha_cli_run_outbox_lanes};

static const trilha_cli_option outbox_show_options[] = {
    SCHEMA,
    {"attempts", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list only its failed attempts", "listar só as tentativas que falharam"}},
    {"revisions", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list its revisions, with user, reason and changed locations", "listar as revisões, com usuário, motivo e campos alterados"}},
    {"receipts", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list its receipts from destinations", "listar os recibos dos destinos"}},
    {"reveal", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"print its payload; needs --reason, and is audited", "mostrar o payload; exige --reason e é auditado"}},
    REVISION("which revision to reveal; default the last", "qual revisão revelar; padrão a última"),
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"with --reveal: the reason, for the audit trail", "com --reveal: o motivo, para a trilha de auditoria"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_show =
  {.noun = "outbox",
   .name = "show",
   .summary = {"show a message and its status for each destination", "mostrar uma mensagem e seu estado em cada destino"},
   .explains = {"Shows a message, its status for each destination and its failed attempts. Of the payload, only the size and SHA-256 are shown.",
                "Mostra uma mensagem, seu estado em cada destino e as tentativas que falharam. Do payload, "
                "mostra só o tamanho e o SHA-256."},
   .operands = "MESSAGE-ID",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_show_options,
   .run = trilha_cli_run_outbox_show};
/* clang-format on */
