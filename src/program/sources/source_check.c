/* sources/source_check: whether a registered source is as a worker and a purge need it. */
#include "sources/source_check.h"

#include <string.h>

#include "base/error.h"

enum { DAY_MS = 86400000 };

/* --- windows ----------------------------------------------------------------------------------------------------- */

void trilha_source_relay(const trilha_config_source *source, trilha_relay_options *options) {
  options->timeout_ms = (unsigned)source->timeout_ms;
  options->margin_ms = (unsigned)source->margin_ms;
  options->lease_ms = (unsigned)source->lease_ms;
  options->attempts_max = source->counts_attempts ? (unsigned)source->attempts : 0;
  options->backoff_max_ms = source->counts_attempts ? (unsigned)source->backoff_ms : 0;
  options->tenant_quota = (unsigned)source->quota;
  options->workers = (unsigned)source->weight;
  options->lanes = (unsigned)source->batch;
  options->run = (unsigned)source->run;
  options->scan_ms = (unsigned)source->scan_ms;
  options->inbox_retention_ms = source->inbox_days * DAY_MS;
  options->restore_window_ms = source->restore_days * DAY_MS;
}

void trilha_source_purge(const trilha_config_source *source, trilha_purge_options *retention) {
  retention->messages_ms = source->messages_days * DAY_MS;
  retention->inbox_ms = source->inbox_days * DAY_MS;
  retention->retry_ms = source->retry_days * DAY_MS;
  retention->restore_ms = source->restore_days * DAY_MS;
  retention->receipts_ms = source->receipts_days * DAY_MS;
  retention->aggregates_ms = source->aggregates_days * DAY_MS;
  retention->inbox_marks_ms = source->inbox_marks_days * DAY_MS;
}

static trilha_status never_sent(void *user, const trilha_envelope *envelope, trilha_error *error) {
  return trilha_error_set(error, TRILHA_INTERNAL, "NEVER_SENT", "a relay that is only checked sends nothing");
}

trilha_status trilha_source_check_delivery(const trilha_config_source *source, trilha_error *error) {
  const trilha_transport transport = {TRILHA_TEXT("none"), never_sent, NULL, .guarantee = TRILHA_GUARANTEE_DURABLE};
  trilha_relay_options options = {.transports = &transport, .transport_count = 1};
  trilha_relay *relay = NULL;
  trilha_source_relay(source, &options);
  trilha_status status = trilha_relay_new(&options, &relay, error);
  trilha_relay_free(relay);
  return status;
}

trilha_status trilha_source_check_retention(const trilha_config_source *source, trilha_error *error) {
  trilha_purge_options retention = {0};
  trilha_source_purge(source, &retention);
  return trilha_purge_check(&retention, error);
}

/* --- checking ---------------------------------------------------------------------------------------------------- */

/* Every error of the store is told through this: its text may name a path, a host or a part of the URL. */
static const char *words_of(const trilha_source_check *c, const trilha_error *error) {
  return c->may_name_places ? error->text : error->code;
}

static void tell_window(const trilha_source_check *c, const char *check, trilha_status status,
                        const trilha_error *error) {
  c->tell(c->user, check, status == TRILHA_OK ? TRILHA_TEXT("") : trilha_text_of(error->text));
}

static void check_windows(const trilha_source_check *c) {
  trilha_error error = {0};
  trilha_status status = trilha_source_check_delivery(c->source, &error);
  tell_window(c, "delivery windows", status, &error);
  error = (trilha_error){0};
  status = trilha_source_check_retention(c->source, &error);
  tell_window(c, "retention windows", status, &error);
}

typedef struct pending {
  trilha_buffer names;
} pending;

static void note_migration(void *user, const char *name, const char *what) {
  pending *p = user;
  if (strcmp(what, "pending") != 0) return;
  if (p->names.size > 0) trilha_buffer_add_string(&p->names, ", ");
  trilha_buffer_add_string(&p->names, name);
}

/* A role that only delivers may not look into the book of migrations; whether it can deliver is told by its grants.
 * True: nothing is wrong. */
static bool check_version(const trilha_source_check *c, trilha_outbox *outbox) {
  pending p = {{0}};
  trilha_error error = {0};
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&p.names, 0);
  trilha_buffer_init(&text, 0);
  trilha_status status = trilha_outbox_install(outbox, true, note_migration, &p, &error);
  if (status == TRILHA_OK && p.names.size > 0)
    trilha_buffer_add_format(&text, "not installed: %s: run `trilha outbox install --schema %s`",
                             trilha_buffer_text(&p.names).data,
                             c->source->schema.data == NULL ? "NAME" : c->source->schema.data);
  else if (status != TRILHA_OK && status != TRILHA_DENIED)
    trilha_buffer_add_string(&text, words_of(c, &error));
  c->tell(c->user, "version", trilha_buffer_text(&text));
  trilha_buffer_done(&p.names);
  return text.size == 0;
}

static void check_grants(const trilha_source_check *c, trilha_outbox *outbox) {
  trilha_outbox_duties duties = {0};
  trilha_error error = {0};
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_status status = trilha_outbox_duties_of_caller(outbox, &duties, &error);
  if (status != TRILHA_OK)
    trilha_buffer_add_string(&text, words_of(c, &error));
  else if (!duties.relays && !duties.operates)
    trilha_buffer_add_string(&text,
                             "this role may neither deliver nor operate: `trilha outbox grant ROLE --duty relay`, "
                             "or --duty operator, as the owner of the schema");
  else if (duties.writers[0] != '\0')
    trilha_buffer_add_format(
        &text,
        "can write the tables directly, bypassing their functions: %s: run `trilha outbox revoke ROLE --duty extra`",
        duties.writers);
  else if (duties.superuser)
    trilha_buffer_add_string(&text,
                             "this role is a superuser, which no grant limits: use another role in the store's URL");
  c->tell(c->user, "grants", trilha_buffer_text(&text));
}

typedef struct sought {
  const trilha_config_source *source;
  uint64_t found; /* a bit for each destination */
} sought;

static trilha_status note_destination(void *user, trilha_text pattern, trilha_text destination) {
  sought *s = user;
  for (size_t i = 0; i < s->source->destination_count; i++)
    if (trilha_text_equal(s->source->destinations[i], destination)) s->found |= UINT64_C(1) << i;
  return TRILHA_OK;
}

static void check_destinations(const trilha_source_check *c, trilha_outbox *outbox) {
  sought s = {.source = c->source};
  trilha_error error = {0};
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  if (c->source->destination_count == 0) return;
  trilha_status status = trilha_outbox_routes(outbox, note_destination, &s, &error);
  if (status != TRILHA_OK) trilha_buffer_add_string(&text, words_of(c, &error));
  for (size_t i = 0; status == TRILHA_OK && i < c->source->destination_count; i++) {
    if ((s.found >> i & 1) != 0) continue;
    if (text.size > 0) trilha_buffer_add_string(&text, "; ");
    trilha_buffer_add_format(&text, "no route goes to %s: `trilha outbox route PATTERN %s`",
                             c->source->destinations[i].data, c->source->destinations[i].data);
  }
  c->tell(c->user, "destinations", trilha_buffer_text(&text));
}

void trilha_source_check_run(const trilha_source_check *c) {
  const trilha_outbox_options where = {
      .url = c->source->store.data, .schema = c->source->schema.data, .lock_timeout_ms = c->lock_timeout_ms};
  trilha_outbox *outbox = NULL;
  trilha_outbox_duties duties = {0};
  trilha_error error = {0};
  check_windows(c);
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_duties_of_caller(outbox, &duties, &error);
  bool reached = status == TRILHA_OK || strcmp(error.code, "OUTBOX_NOT_INSTALLED") == 0;
  c->tell(c->user, "reachable", trilha_text_of(reached ? "" : words_of(c, &error)));
  if (reached && check_version(c, outbox) && status == TRILHA_OK) {
    check_grants(c, outbox);
    check_destinations(c, outbox);
  }
  trilha_outbox_close(outbox);
}
