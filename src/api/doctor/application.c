/* doctor/application: the findings about relays and handlers that run in an application's process. */
#include "base/arena.h"
#include "doctor/check.h"

enum {
  TYPES_NAMED = 10,
  UNHANDLED_S = 25 /* until then, a process that has the handler may still be starting */
};

static void describe_error(trilha_doctor *d, const char *kind, trilha_text code) {
  d->about = (trilha_finding_about){.kind = kind, .code = code};
  trilha_buffer_add_format(&d->fix, "trilha errors explain %.*s", TEXT_ARGUMENTS(code));
  (void)trilha_doctor_advise(d, code);
}

void trilha_doctor_hosted_relay(trilha_doctor *d, const trilha_doctor_application *state) {
  if (state->relay_code.size > 0) {
    describe_error(d, state->transient ? "relay_waiting" : "relay_failing", state->relay_code);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "this process's relay is failing (%.*s). Fix the cause: delivery then resumes by itself",
                         "o relay deste processo está falhando (%.*s). Corrija a causa: a entrega então volta sozinha",
                         TEXT_ARGUMENTS(state->relay_code));
  }
  for (size_t i = 0; i < state->unrouted_count; i++) {
    d->about = (trilha_finding_about){
        .kind = "no_route", .code = TRILHA_TEXT("DESTINATION_UNKNOWN"), .destination = state->unrouted[i]};
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%.*s has a handler but no route. Correct the name, or add a route",
                         "%.*s tem um handler, mas nenhuma rota. Corrija o nome ou adicione uma rota",
                         TEXT_ARGUMENTS(state->unrouted[i]));
  }
  if (state->purge_code.size > 0) {
    describe_error(d, "purge_failing", state->purge_code);
    if (trilha_text_is(state->purge_code, "STORE_DENIED"))
      trilha_doctor_evidence(d, "A purge needs the duty operator", "Uma limpeza exige a função operator");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the scheduled purge is failing (%.*s). Fix the cause: it is tried again",
                         "a limpeza agendada está falhando (%.*s). Corrija a causa: ela é tentada de novo",
                         TEXT_ARGUMENTS(state->purge_code));
  }
  if (state->missing_option == NULL) return;
  d->about.kind = "never_purged";
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the outbox has rows older than %d days, and was never purged. Give its relay the option `%s`",
                       "o outbox tem linhas com mais de %d dias e nunca foi limpo. Dê ao seu relay a opção `%s`",
                       TRILHA_DOCTOR_UNPURGED_DAYS, state->missing_option);
}

/* --- types without a handler -------------------------------------------------------------------------------------- */

typedef struct unhandled_type {
  trilha_text destination, name, first_id;
  int64_t lanes;
  bool lasts;
} unhandled_type;

typedef struct unhandled_types {
  trilha_arena arena;
  unhandled_type items[TYPES_NAMED];
  size_t count;
} unhandled_types;

static trilha_status note_lane(void *user, const trilha_outbox_lane *lane) {
  unhandled_types *all = user;
  unhandled_type *type = all->items;
  while (type < all->items + all->count && !(trilha_text_equal(type->name, lane->message_type) &&
                                             trilha_text_equal(type->destination, lane->destination)))
    type++;
  if (type == all->items + TYPES_NAMED) return TRILHA_OK;
  if (type->lanes++ == 0) {
    type->destination = trilha_text_of(trilha_arena_copy(&all->arena, lane->destination));
    type->name = trilha_text_of(trilha_arena_copy(&all->arena, lane->message_type));
    type->first_id = trilha_text_of(trilha_arena_copy(&all->arena, lane->message_id));
    all->count++;
  }
  type->lasts |= trilha_doctor_age_s(lane->head_at) >= UNHANDLED_S;
  return TRILHA_OK;
}

static trilha_status keep_version(void *version, const trilha_outbox_entry *entry) {
  if (((trilha_buffer *)version)->size == 0) trilha_buffer_add_text(version, entry->version);
  return TRILHA_OK;
}

/* It names the version, because a handler may take the type's others. The command reaches all tenants, and cannot be
 * undone, so it is in no tenant's report and is not the finding's fix. */
static void describe_discard(trilha_doctor *d, const unhandled_type *type, trilha_buffer *out) {
  TRILHA_BUFFER_SCOPED version = {0};
  if (d->about.tenant.data != NULL ||
      trilha_outbox_message(d->outbox, type->first_id, keep_version, &version, NULL) != TRILHA_OK)
    return;
  trilha_buffer_add_string(out, "`trilha outbox discard --destination");
  trilha_doctor_add_word(out, type->destination);
  trilha_buffer_add_string(out, " --all-of-type");
  trilha_doctor_add_word(out, type->name);
  trilha_buffer_add_string(out, " --type-version");
  trilha_doctor_add_word(out, trilha_buffer_text(&version));
  trilha_buffer_add_string(out, " --reason unhandled --yes`");
}

void trilha_doctor_unhandled(trilha_doctor *d, trilha_text tenant) {
  const trilha_outbox_lanes_filter filter = {
      .tenant_id = tenant, .error_code = TRILHA_TEXT("NO_HANDLER"), .limit = TRILHA_OUTBOX_LANES_MAX};
  unhandled_types all = {0};
  trilha_error error = {0};
  if (trilha_outbox_lanes(d->outbox, &filter, note_lane, &all, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  for (const unhandled_type *type = all.items; type < all.items + all.count; type++) {
    d->about = (trilha_finding_about){.kind = "no_handler",
                                      .code = filter.error_code,
                                      .destination = type->destination,
                                      .tenant = tenant,
                                      .count = type->lanes};
    TRILHA_BUFFER_SCOPED discard = {0};
    describe_discard(d, type, &discard);
    if (discard.size > 0)
      trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS, "To discard them for good, run %s",
                          "Para descartá-las de vez, execute %s", trilha_buffer_text(&discard).data);
    trilha_doctor_fix(d, "outbox lanes");
    trilha_doctor_fix_option(d, "destination", type->destination);
    trilha_doctor_report(d, type->lasts ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                         "no handler takes `%.*s` at %.*s. Its messages wait until you deploy one",
                         "nenhum handler aceita `%.*s` em %.*s. Suas mensagens esperam até que você implante um",
                         TEXT_ARGUMENTS(type->name), TEXT_ARGUMENTS(type->destination));
  }
  trilha_arena_done(&all.arena);
}
