/* doctor/lanes: the check of an outbox's blocked and late lanes, each with its last error and its tenant. */
#include "base/arena.h"
#include "base/clock.h"
#include "doctor/check.h"
#include "doctor/failed_heads.h"
#include "trilha/breaker.h"
#include "trilha/browse.h"
#include "trilha/outbox_browse.h"

enum {
  LATE_S = 300,
  FAILING_S = 25,    /* a message that has failed for this long is a problem */
  TENANTS_NAMED = 10 /* failing tenants with a finding of their own, at each destination */
};

typedef struct destination {
  trilha_text name, head_at;
  int64_t sendable;            /* lanes that no dead letter blocks */
  bool is_explained;           /* a finding gives the reason why its lanes wait */
  bool is_stopped;             /* by a pause or a restore */
  bool is_down;                /* its breaker is open, and not because of a single tenant */
  trilha_finding_about outage; /* what that breaker says */
  int64_t tenants_named;       /* failing ones that have a finding */
  int64_t tenants_failing;
} destination;

typedef struct survey {
  trilha_doctor *d;
  trilha_text tenant; /* absent: all */
  trilha_arena arena;
  destination items[TRILHA_OUTBOX_DESTINATIONS_MAX + 1]; /* the last stands for one that was added meanwhile */
  size_t count;
  trilha_failed_heads failed, dead;
  bool has_lanes, has_failed, has_dead, has_unhandled;
} survey;

static destination *find(survey *s, trilha_text name) {
  size_t i = 0;
  while (i < s->count && !trilha_text_equal(s->items[i].name, name)) i++;
  return &s->items[i];
}

static bool mentions(trilha_text text, const char *word) {
  return text.size > 0 && memmem(text.data, text.size, word, strlen(word)) != NULL;
}

static trilha_status note_standing(void *user, const trilha_outbox_standing *standing) {
  survey *s = user;
  const int64_t sendable = standing->ready + standing->waiting + standing->leased + standing->held;
  if (sendable + standing->dead == 0 || s->count == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  s->has_lanes = true;
  s->has_dead |= standing->dead > 0;
  s->has_failed |= standing->waiting > 0 || mentions(standing->held_because, "BREAKER_OPEN");
  s->items[s->count++] = (destination){.name = trilha_text_of(trilha_arena_copy(&s->arena, standing->destination)),
                                       .head_at = trilha_text_of(trilha_arena_copy(&s->arena, standing->head_at)),
                                       .sendable = sendable,
                                       .is_explained = standing->dead + standing->held > 0,
                                       .is_stopped = mentions(standing->held_because, "DESTINATION_PAUSED") ||
                                                     mentions(standing->held_because, "DISPATCH_HELD")};
  return s->items[s->count - 1].name.data == NULL ? TRILHA_NO_MEMORY : TRILHA_OK;
}

/* --- wording -------------------------------------------------------------------------------------------------- */

static void fix_for(trilha_doctor *d, const char *subcommand) {
  trilha_doctor_fix(d, subcommand);
  trilha_doctor_fix_option(d, "destination", d->about.destination);
}

static void fix_for_tenant(trilha_doctor *d, const char *subcommand) {
  fix_for(d, subcommand);
  if (d->about.tenant.data != NULL) trilha_doctor_fix_option(d, "tenant", d->about.tenant);
}

/* Replaces the fix if the finding is about one message, and names it. */
static void fix_for_only_message(trilha_doctor *d) {
  if (d->about.count != 1 || d->about.message_id.data == NULL) return;
  TRILHA_BUFFER_SCOPED subcommand = {0};
  trilha_buffer_add_string(&subcommand, "retry");
  trilha_doctor_add_word(&subcommand, d->about.message_id);
  trilha_buffer_add_string(&subcommand, " --reason 'cause fixed'");
  fix_for(d, trilha_buffer_text(&subcommand).data);
}

/* A probe reaches every tenant, so one tenant's report only lists. */
static void fix_by_ending_wait(const survey *s) {
  if (s->tenant.data == NULL)
    fix_for(s->d, "outbox probe");
  else
    fix_for_tenant(s->d, "outbox lanes");
}

/* A webhook's HTTP status, or else the error code. */
static trilha_text brief_cause(const trilha_finding_about *about) {
  static const char prefix[] = "the receiver answered ";
  const size_t at = sizeof prefix - 1;
  const trilha_text cause = about->cause;
  if (cause.size >= at + 3 && memcmp(cause.data, prefix, at) == 0 && cause.data[at] >= '1' && cause.data[at] <= '9')
    return (trilha_text){cause.data + at, 3};
  return about->code.data == NULL ? TRILHA_TEXT("LEASE_EXPIRED") : about->code;
}

static void add_type(trilha_doctor *d, trilha_text type) {
  if (type.data != NULL)
    trilha_doctor_evidence(d, "{Its type is|All that failed are} `%.*s`",
                           "{Seu tipo é|Todas as que falharam são} `%.*s`", TEXT_ARGUMENTS(type));
}

static void add_tenants(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  if (group->tenant_id.data == NULL)
    trilha_doctor_evidence(d, "They belong to %lld tenants", "Elas são de %lld tenants", (long long)group->tenants);
  else if (group->lanes == 1)
    trilha_doctor_evidence(d, "It belongs to tenant %.*s", "Ela é do tenant %.*s", TEXT_ARGUMENTS(group->tenant_id));
  else
    trilha_doctor_evidence(d, "All %lld are %.*s's", "Todas as %lld são de %.*s", (long long)group->lanes,
                           TEXT_ARGUMENTS(group->tenant_id));
}

/* An application without tenants has the tenant "default", a name that its team never typed. */
static void add_whose(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  if (!trilha_text_is(group->tenant_id, "default")) add_tenants(d, group);
  add_type(d, group->message_type);
}

static void add_tries(const survey *s) {
  trilha_doctor *d = s->d;
  trilha_failed_heads_cite(&s->failed, d);
  if (d->about.next_at.data == NULL) return;
  const long long wait_s = -trilha_doctor_age_s(d->about.next_at);
  if (wait_s > 0)
    trilha_doctor_evidence(d, "The next try is at %.19sZ, in %lld s", "A próxima tentativa é às %.19sZ, em %lld s",
                           d->about.next_at.data, wait_s);
  else
    trilha_doctor_evidence(d, "The next try is due now", "A próxima tentativa é agora");
}

static void add_waiting(trilha_doctor *d) {
  trilha_doctor_evidence(d, "%lld {lane waits|lanes wait} without using attempts",
                         "%lld {faixa espera|faixas esperam} sem gastar tentativas", (long long)d->about.count);
}

/* --- outages and pauses --------------------------------------------------------------------------------------- */

static trilha_text keep(survey *s, trilha_text text) {
  return text.data == NULL ? text : trilha_text_of(trilha_arena_copy(&s->arena, text));
}

static trilha_status note_breaker(void *user, const trilha_outbox_breaker *breaker) {
  survey *s = user;
  destination *to = find(s, breaker->destination);
  if (!breaker->open || breaker->only_tenant.data != NULL || to->sendable == 0 || to->is_stopped) return TRILHA_OK;
  to->is_down = true;
  to->outage = (trilha_finding_about){.code = keep(s, breaker->error_code),
                                      .cause = keep(s, breaker->error_text),
                                      .since = keep(s, breaker->failing_since),
                                      .next_at = keep(s, breaker->probe_at)};
  return TRILHA_OK;
}

static void report_outage(const survey *s, const trilha_outbox_blocked_group *group, const destination *to) {
  trilha_doctor *d = s->d;
  const bool is_gone = trilha_text_is(group->code, "ENDPOINT_GONE");
  d->about.kind = is_gone ? "lanes_held" : "breaker_open";
  d->about.actions = d->about.tenant.data == NULL ? TRILHA_ACTION_PROBE : 0;
  d->about.next_at = to->outage.next_at;
  if (!is_gone && to->outage.code.data != NULL) {
    d->about.code = to->outage.code;
    d->about.cause = to->outage.cause;
    d->about.since = to->outage.since;
  }
  add_waiting(d);
  add_whose(d, group);
  add_tries(s);
  fix_for(d, "outbox probe");
  if (is_gone)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%.*s answered 410 (ENDPOINT_GONE). Restore the endpoint, or correct its address",
                         "%.*s respondeu 410 (ENDPOINT_GONE). Restaure o endpoint ou corrija o endereço",
                         TEXT_ARGUMENTS(group->destination));
  else if (mentions(d->about.code, "HANDLER_"))
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%.*s keeps failing (%.*s). Fix its handler, or what that depends on: delivery then resumes by itself",
        "%.*s continua falhando (%.*s). Corrija o handler, ou aquilo de que ele depende: a entrega então volta sozinha",
        TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(d->about.code));
  else
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%.*s keeps failing (%.*s). Repair the destination or its settings: delivery then resumes by itself",
        "%.*s continua falhando (%.*s). Repare o destino ou sua configuração: a entrega então volta sozinha",
        TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static void report_paused_tenant(const survey *s, const trilha_outbox_tenant_state *t) {
  trilha_doctor *d = s->d;
  d->about = (trilha_finding_about){.kind = "tenant_paused",
                                    .code = TRILHA_TEXT("TENANT_PAUSED"),
                                    .destination = t->destination,
                                    .tenant = t->tenant_id,
                                    .since = t->paused_at,
                                    .count = t->lanes,
                                    .actions = s->tenant.data == NULL ? TRILHA_ACTION_RESUME_TENANT : 0};
  add_waiting(d);
  fix_for_tenant(d, "outbox resume --reason 'pause is over'");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING, "tenant %.*s is paused at %.*s. Resume it when the pause is over",
                       "o tenant %.*s está pausado em %.*s. Retome-o quando a pausa terminar",
                       TEXT_ARGUMENTS(t->tenant_id), TEXT_ARGUMENTS(t->destination));
}

static void report_failing_tenant(const survey *s, const trilha_outbox_tenant_state *t) {
  trilha_doctor *d = s->d;
  d->about = (trilha_finding_about){.kind = "tenant_failing",
                                    .code = t->error_code,
                                    .cause = t->error_text,
                                    .destination = t->destination,
                                    .tenant = t->tenant_id,
                                    .since = t->failing_since,
                                    .next_at = t->probe_at,
                                    .count = t->lanes,
                                    .actions = TRILHA_ACTION_PROBE | TRILHA_ACTION_PAUSE_TENANT};
  add_waiting(d);
  add_type(d, t->message_type);
  add_tries(s);
  fix_by_ending_wait(s);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "tenant %.*s keeps failing at %.*s (%.*s). Other tenants are not held. Find out why the "
                       "receiver rejects this one: delivery resumes by itself",
                       "o tenant %.*s continua falhando em %.*s (%.*s). Os outros tenants não são retidos. Descubra "
                       "por que o receptor rejeita este: a entrega volta sozinha",
                       TEXT_ARGUMENTS(t->tenant_id), TEXT_ARGUMENTS(t->destination),
                       TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static trilha_status check_tenant(void *user, const trilha_outbox_tenant_state *t) {
  survey *s = user;
  destination *to = find(s, t->destination);
  if (t->paused_at.data != NULL) {
    report_paused_tenant(s, t);
  } else if (s->tenant.data != NULL && s->count < TRILHA_OUTBOX_DESTINATIONS_MAX) {
    s->items[s->count++] = (destination){.name = keep(s, t->destination), .outage.next_at = keep(s, t->probe_at)};
  } else if (!trilha_text_is(t->breaker, "failing") && !to->is_down && !to->is_stopped &&
             !trilha_doctor_is_hung(s->d, t->destination) && to->tenants_named < TENANTS_NAMED) {
    to->tenants_named++;
    report_failing_tenant(s, t);
  }
  return TRILHA_OK;
}

static void check_unnamed_tenants(trilha_doctor *d, const destination *to) {
  if (to->tenants_named < TENANTS_NAMED || to->tenants_failing <= TENANTS_NAMED) return;
  d->about = (trilha_finding_about){
      .kind = "tenant_failing", .destination = to->name, .count = to->tenants_failing - TENANTS_NAMED};
  trilha_doctor_fix(d, "outbox breakers");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%lld more {tenant keeps|tenants keep} failing at %.*s. List them with their errors",
                       "mais %lld {tenant continua|tenants continuam} falhando em %.*s. Liste-os com seus erros",
                       (long long)d->about.count, TEXT_ARGUMENTS(to->name));
}

/* --- blocked lanes -------------------------------------------------------------------------------------------- */

static bool is_of_kafka(trilha_text code) {
  static const char prefix[] = "KAFKA_";
  return code.size >= sizeof prefix && memcmp(code.data, prefix, sizeof prefix - 1) == 0;
}

static void report_dead(const survey *s, const trilha_outbox_blocked_group *group) {
  trilha_doctor *d = s->d;
  const bool refused = mentions(group->code, "_REFUSED");
  d->about.kind = "lanes_dead";
  d->about.actions = TRILHA_ACTION_RETRY_LANES | TRILHA_ACTION_DISCARD_LANES;
  fix_for_tenant(d, "outbox retry --reason 'cause fixed' --yes");
  if (group->code.data != NULL) trilha_doctor_fix_option(d, "code", group->code);
  add_whose(d, group);
  trilha_doctor_evidence(d, "{This dead letter blocks its lane|These dead letters block their lanes}",
                         "{Essa dead letter bloqueia sua faixa|Essas dead letters bloqueiam suas faixas}");
  trilha_failed_heads_cite(&s->dead, d);
  fix_for_only_message(d);
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      refused
          ? "%lld {message|messages} refused by %.*s (%.*s). Fix the cause and retry, or correct or discard {it|them}"
          : "%lld {message|messages} could not be delivered to %.*s (%.*s). Fix the cause and retry",
      refused ? "%lld {mensagem recusada|mensagens recusadas} por %.*s (%.*s). Corrija a causa e tente de novo, ou "
                "corrija ou descarte {a mensagem|as mensagens}"
              : "%lld {mensagem não foi entregue|mensagens não foram entregues} a %.*s (%.*s). Corrija a causa e tente "
                "de novo",
      (long long)group->lanes, TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

/* A failing Kafka topic opens no breaker and uses up no attempts, so it never becomes another finding. */
static void report_failing(const survey *s, const trilha_outbox_blocked_group *group, const destination *to) {
  trilha_doctor *d = s->d;
  const bool of_topic = is_of_kafka(group->code),
             lasts = of_topic || trilha_doctor_age_s(group->failing_since) >= FAILING_S;
  d->about.kind = of_topic ? "topic_failing" : "lanes_failing";
  d->about.next_at = group->next_at;
  if (group->failing_since.data != NULL) d->about.since = group->failing_since;
  if (of_topic && to->head_at.size > 0) d->about.since = to->head_at;
  add_whose(d, group);
  add_tries(s);
  fix_by_ending_wait(s);
  fix_for_only_message(d);
  trilha_doctor_report(
      d, lasts ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
      lasts ? "%lld {message keeps|messages keep} failing at %.*s (%.*s). Fix the cause: the retries go on, and "
              "a manual retry or a probe ends the wait"
            : "%lld {message|messages} failed at %.*s (%.*s). Wait for the retry",
      lasts ? "%lld {mensagem continua|mensagens continuam} falhando em %.*s (%.*s). Corrija a causa: as tentativas "
              "continuam, e uma repetição manual ou uma sondagem encerra a espera"
            : "%lld {mensagem falhou|mensagens falharam} em %.*s (%.*s). Aguarde a nova tentativa",
      (long long)group->lanes, TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static void report_held(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  add_waiting(d);
  if (trilha_text_is(group->code, "DESTINATION_PAUSED")) {
    d->about.kind = "destination_paused";
    d->about.cause = (trilha_text){0};
    d->about.actions = d->about.tenant.data == NULL ? TRILHA_ACTION_RESUME_DESTINATION : 0;
    fix_for(d, "outbox resume --reason 'pause is over'");
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING, "%.*s is paused (DESTINATION_PAUSED). Resume it when the pause is over",
        "%.*s está pausado (DESTINATION_PAUSED). Retome-o quando a pausa terminar", TEXT_ARGUMENTS(group->destination));
    return;
  }
  d->about.kind = "lanes_held";
  if (trilha_text_is(group->code, "ERASURE_NOT_APPLIED")) {
    fix_for(d, "outbox lanes");
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "messages to %.*s wait for the erasure ledger (ERASURE_NOT_APPLIED). The worker's log names the obstacle. If "
        "it lasts, run `trilha subject reapply`, then finish or acknowledge the restore",
        "mensagens para %.*s esperam o registro de apagamentos (ERASURE_NOT_APPLIED). O log do worker indica o "
        "obstáculo. Se ele persistir, execute `trilha subject reapply` e conclua ou reconheça a restauração",
        TEXT_ARGUMENTS(group->destination));
    return;
  }
  fix_for_tenant(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "messages to %.*s are held (%.*s). List the lanes to see what ends the hold",
                       "mensagens para %.*s estão retidas (%.*s). Liste as faixas para ver o que encerra a retenção",
                       TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(group->code));
}

static trilha_status check_group(void *user, const trilha_outbox_blocked_group *group) {
  survey *s = user;
  trilha_doctor *d = s->d;
  destination *to = find(s, group->destination);
  const bool is_dead = trilha_text_is(group->state, "dead"), is_held = trilha_text_is(group->state, "held");
  const bool is_outage =
      is_held && (trilha_text_is(group->code, "BREAKER_OPEN") || trilha_text_is(group->code, "ENDPOINT_GONE"));
  to->is_explained = true;
  if (!is_dead && (is_outage || !is_held) && trilha_doctor_is_hung(d, group->destination)) return TRILHA_OK;
  if (is_outage) to->tenants_failing += group->tenants;
  if ((is_outage && to->tenants_named > 0) || (is_held && trilha_text_is(group->code, "TENANT_PAUSED")))
    return TRILHA_OK;
  if (s->tenant.data == NULL && trilha_text_is(group->code, "DISPATCH_HELD")) return TRILHA_OK; /* see the restore */
  if (!is_dead && !is_held && trilha_text_is(group->code, "NO_HANDLER")) {
    s->has_unhandled = true; /* reported afterwards, because that asks the database */
    return TRILHA_OK;
  }
  d->about = (trilha_finding_about){.code = group->code,
                                    .cause = group->error_text,
                                    .destination = group->destination,
                                    .tenant = s->tenant,
                                    .since = group->since,
                                    .count = group->lanes};
  trilha_doctor_name_time_limit(d);
  if (is_dead)
    report_dead(s, group);
  else if (is_outage)
    report_outage(s, group, to);
  else if (is_held)
    report_held(d, group);
  else
    report_failing(s, group, to);
  return TRILHA_OK;
}

static void check_late(trilha_doctor *d, const destination *to) {
  const long long waited_s = trilha_doctor_age_s(to->head_at);
  if (to->is_explained || trilha_doctor_is_unserved(d, to->name) || waited_s < LATE_S) return;
  d->about = (trilha_finding_about){
      .kind = "backlog_late", .destination = to->name, .since = to->head_at, .count = to->sendable};
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the oldest message to %.*s has waited for %lld s. Speed up the destination. More workers help "
                       "only if many lanes are ready and max_in_flight allows it",
                       "a mensagem mais antiga para %.*s espera há %lld s. Acelere o destino. Mais workers só ajudam "
                       "se há muitas faixas prontas e max_in_flight permite",
                       TEXT_ARGUMENTS(to->name), waited_s);
}

void trilha_doctor_lanes(trilha_doctor *d) {
  survey s = {.d = d};
  trilha_error error = {0};
  trilha_status status = trilha_outbox_status(d->outbox, note_standing, &s, &error);
  if (status == TRILHA_OK) trilha_doctor_losses(d, s.has_lanes);
  if (status == TRILHA_OK) trilha_doctor_delayed(d);
  if (status == TRILHA_OK && s.has_failed) trilha_failed_heads_read(&s.failed, d->outbox, "Failed", &s.arena);
  if (status == TRILHA_OK && s.has_dead) trilha_failed_heads_read(&s.dead, d->outbox, "DeadLettered", &s.arena);
  if (status == TRILHA_OK && s.has_lanes) status = trilha_outbox_breakers(d->outbox, note_breaker, &s, &error);
  if (status == TRILHA_OK)
    status = trilha_outbox_tenant_states(d->outbox, s.tenant, TRILHA_BROWSE_ROWS_MAX, check_tenant, &s, &error);
  if (status == TRILHA_OK && s.has_lanes) status = trilha_outbox_blocked(d->outbox, s.tenant, check_group, &s, &error);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  if (s.has_unhandled) trilha_doctor_unhandled(d, s.tenant);
  if (status == TRILHA_OK && s.has_lanes) trilha_doctor_crashed_messages(d);
  for (size_t i = 0; status == TRILHA_OK && i < s.count; i++) {
    check_unnamed_tenants(d, &s.items[i]);
    check_late(d, &s.items[i]);
  }
  trilha_arena_done(&s.arena);
}

void trilha_doctor_tenant_lanes(trilha_doctor *d, trilha_text tenant) {
  survey s = {.d = d, .tenant = tenant};
  trilha_error error = {0};
  if (trilha_outbox_tenant_states(d->outbox, tenant, 0, check_tenant, &s, &error) != TRILHA_OK ||
      trilha_outbox_blocked(d->outbox, tenant, check_group, &s, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  if (s.has_unhandled) trilha_doctor_unhandled(d, tenant);
  trilha_arena_done(&s.arena);
}
