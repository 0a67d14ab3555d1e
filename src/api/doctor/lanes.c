/* doctor/lanes: the check of an outbox's blocked and late lanes, each with its last error and its tenant. */
#include "base/arena.h"
#include "base/clock.h"
#include "base/copy_question.h"
#include "doctor/check.h"
#include "doctor/example.h"
#include "doctor/outage.h"
#include "doctor/rate.h"
#include "trilha/backfill.h"
#include "trilha/breaker.h"
#include "trilha/browse.h"
#include "trilha/cause.h"
#include "trilha/outbox_browse.h"
#include "view/resend.h"

enum {
  LATE_S = 300,
  FAILING_S = 25,    /* a message that has failed for this long is a problem */
  HEADS_MAX = 10000, /* lanes with one code whose causes are read */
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
  trilha_buffer tenants, groups; /* copies of the rows, because a visitor cannot ask for an example */
  size_t examples;
  bool has_lanes, has_unhandled, has_gap;
} survey;

static destination *find(survey *s, trilha_text name) {
  size_t i = 0;
  while (i < s->count && !trilha_text_equal(s->items[i].name, name)) i++;
  return &s->items[i];
}

static const trilha_outbox_blocked_group *group_at(const survey *s, size_t index) {
  const trilha_outbox_blocked_group *groups = (const void *)s->groups.data;
  return index < s->groups.size / sizeof *groups ? &groups[index] : NULL;
}

static bool mentions(trilha_text text, const char *word) {
  return text.size > 0 && memmem(text.data, text.size, word, strlen(word)) != NULL;
}

static trilha_status note_standing(void *user, const trilha_outbox_standing *standing) {
  survey *s = user;
  const int64_t sendable = standing->ready + standing->waiting + standing->leased + standing->held;
  if (sendable + standing->dead == 0 || s->count == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  s->has_lanes = true;
  s->items[s->count++] = (destination){.name = standing->destination,
                                       .head_at = standing->head_at,
                                       .sendable = sendable,
                                       .is_explained = standing->dead + standing->held > 0,
                                       .is_stopped = mentions(standing->held_because, "DESTINATION_PAUSED") ||
                                                     mentions(standing->held_because, "DISPATCH_HELD")};
  return TRILHA_OK;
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

/* `type` is that of all the messages, or absent. */
static bool add_example(survey *s, bool is_dead, trilha_text type) {
  const bool found = s->examples++ < TRILHA_EXAMPLES_MAX && trilha_doctor_add_example(s->d, is_dead, &s->arena);
  trilha_doctor_add_thrower(s->d);
  if (!found && type.data != NULL)
    trilha_doctor_evidence(s->d, "{Its type is|All that failed are} `%.*s`",
                           "{Seu tipo é|Todas as que falharam são} `%.*s`", TEXT_ARGUMENTS(type));
  return found;
}

/* An application without tenants has the tenant "default", a name that its team never typed. */
static void add_whose(survey *s, const trilha_outbox_blocked_group *group) {
  const bool named = add_example(s, trilha_text_is(group->state, "dead"), group->message_type);
  if ((named && group->lanes == 1) || trilha_text_is(group->tenant_id, "default")) return;
  if (group->tenant_id.data == NULL)
    trilha_doctor_evidence(s->d, "%lld tenants are affected", "%lld tenants são afetados", (long long)group->tenants);
  else if (s->tenant.data == NULL)
    trilha_doctor_evidence(s->d, "Only tenant %.*s is affected", "Só o tenant %.*s é afetado",
                           TEXT_ARGUMENTS(group->tenant_id));
}

static void add_next_try(trilha_doctor *d) {
  if (d->about.next_at.data == NULL) return;
  const long long wait_s = -trilha_doctor_age_s(d->about.next_at);
  if (wait_s > 0)
    trilha_doctor_evidence(d, "The next try is in %lld s", "A próxima tentativa é em %lld s", wait_s);
  else
    trilha_doctor_evidence(d, "The next try is due now", "A próxima tentativa é agora");
}

/* The count is of lanes, each of which has one message or more. */
static void add_waiting(trilha_doctor *d) {
  if (d->about.count > 0)
    trilha_doctor_evidence(d, "At least %lld {message waits|messages wait}",
                           "Ao menos %lld {mensagem espera|mensagens esperam}", (long long)d->about.count);
}

static void add_waiting_for_repair(trilha_doctor *d) {
  trilha_doctor_evidence(d, "At least %lld {message waits|messages wait} until %.*s works again",
                         "Ao menos %lld {mensagem espera|mensagens esperam} até que %.*s volte a funcionar",
                         (long long)d->about.count, TEXT_ARGUMENTS(d->about.destination));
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

/* Whether exceptions with findings of their own explain all that an open breaker holds: of one tenant, or with `tenant`
 * absent of any. Lanes that have not been tried count once they are late. */
static bool has_only_bugs(const survey *s, trilha_text name, trilha_text tenant) {
  const trilha_outbox_blocked_group *group;
  bool has_bug = false;
  for (size_t i = 0; (group = group_at(s, i)) != NULL; i++) {
    if (!trilha_text_equal(group->destination, name)) continue;
    if (trilha_group_is_outage(group) &&
        (group->error_text.data != NULL || trilha_doctor_age_s(group->since) >= FAILING_S))
      return false;
    has_bug |= trilha_group_is_thrown(group) && (tenant.data == NULL || trilha_text_equal(group->tenant_id, tenant));
  }
  return has_bug;
}

/* Offers to retry the messages of the finding's exception. */
static void offer_retry_of_cause(trilha_doctor *d) {
  if (d->about.cause_id.data != NULL && d->about.error_class.data != NULL)
    d->about.actions |= TRILHA_ACTION_RETRY_LANES;
}

static void report_outage(survey *s, const trilha_outbox_blocked_group *group, const destination *to) {
  trilha_doctor *d = s->d;
  const bool is_gone = trilha_text_is(group->code, "ENDPOINT_GONE");
  d->about.kind = is_gone ? "lanes_held" : "breaker_open";
  d->about.actions = d->about.tenant.data == NULL ? TRILHA_ACTION_PROBE : 0;
  offer_retry_of_cause(d);
  d->about.next_at = to->outage.next_at;
  if (!is_gone && to->outage.code.data != NULL) {
    d->about.code = to->outage.code;
    d->about.cause = to->outage.cause;
    d->about.since = to->outage.since;
  }
  add_whose(s, group);
  add_waiting_for_repair(d);
  add_next_try(d);
  fix_for(d, "outbox probe");
  if (is_gone)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%.*s answered 410 (ENDPOINT_GONE). Restore the endpoint, or correct its address",
                         "%.*s respondeu 410 (ENDPOINT_GONE). Restaure o endpoint ou corrija o endereço",
                         TEXT_ARGUMENTS(group->destination));
  else if (trilha_text_is(d->about.code, "BREAKER_OPEN")) /* none of the reader's messages has failed */
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%.*s is down. Delivery resumes by itself",
                         "%.*s está fora do ar. A entrega volta sozinha", TEXT_ARGUMENTS(group->destination));
  else if (mentions(d->about.code, "HANDLER_") || d->about.error_class.data != NULL)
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

static void report_failing_tenant(survey *s, const trilha_outbox_tenant_state *t) {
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
  const trilha_outbox_blocked_group *group;
  for (size_t i = 0; (group = group_at(s, i)) != NULL; i++) {
    if (!trilha_group_is_outage(group) || !trilha_text_equal(group->destination, t->destination) ||
        !trilha_text_equal(group->tenant_id, t->tenant_id))
      continue;
    d->about.cause_id = group->cause->id;
    d->about.error_class = group->cause->error_class;
    d->about.error_location = group->cause->location;
  }
  offer_retry_of_cause(d);
  add_waiting(d);
  add_example(s, false, t->message_type);
  add_next_try(d);
  fix_by_ending_wait(s);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "tenant %.*s keeps failing at %.*s (%.*s). Other tenants are not held. Find out why the "
                       "receiver rejects this one: delivery resumes by itself",
                       "o tenant %.*s continua falhando em %.*s (%.*s). Os outros tenants não são retidos. Descubra "
                       "por que o receptor rejeita este: a entrega volta sozinha",
                       TEXT_ARGUMENTS(t->tenant_id), TEXT_ARGUMENTS(t->destination),
                       TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static void check_tenant(survey *s, const trilha_outbox_tenant_state *t) {
  destination *to = find(s, t->destination);
  if (t->paused_at.data != NULL) {
    report_paused_tenant(s, t);
  } else if (s->tenant.data != NULL && s->count < TRILHA_OUTBOX_DESTINATIONS_MAX) {
    s->items[s->count++] = (destination){
        .name = t->destination,
        .outage = {.code = t->error_code, .cause = t->error_text, .since = t->failing_since, .next_at = t->probe_at}};
  } else if (!trilha_text_is(t->breaker, "failing") && !to->is_down && !to->is_stopped &&
             !trilha_doctor_is_hung(s->d, t->destination) && to->tenants_named < TENANTS_NAMED &&
             !has_only_bugs(s, t->destination, t->tenant_id)) {
    to->tenants_named++;
    report_failing_tenant(s, t);
  }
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

/* Whether --code alone could select another cause's messages too, or only a part of these. */
static bool needs_cause(const survey *s, const trilha_outbox_blocked_group *group) {
  if (group->lanes > TRILHA_OUTBOX_LANES_MAX) return true;
  const trilha_outbox_blocked_group *other;
  for (size_t i = 0; (other = group_at(s, i)) != NULL; i++)
    if (other->cause->error_class.data != NULL && trilha_text_equal(other->destination, group->destination))
      return true;
  return false;
}

static void report_dead(survey *s, const trilha_outbox_blocked_group *group) {
  trilha_doctor *d = s->d;
  const bool refused = mentions(group->code, "_REFUSED");
  d->about.kind = "lanes_dead";
  d->about.actions = TRILHA_ACTION_RETRY_LANES | TRILHA_ACTION_DISCARD_LANES;
  fix_for_tenant(d, "retry --reason 'cause fixed' --yes");
  if (group->code.data != NULL) trilha_doctor_fix_option(d, "code", group->code);
  if (group->cause->id.data == NULL)
    trilha_buffer_add_string(&d->fix, " --all");
  else if (needs_cause(s, group))
    trilha_doctor_fix_option(d, "cause", group->cause->id);
  add_whose(s, group);
  trilha_doctor_evidence(
      d, "{It is|They are} not retried, and later messages of {its aggregate|their aggregates} wait",
      "Não há novas tentativas, e as mensagens seguintes {do seu agregado|dos seus agregados} esperam");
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
static void report_failing(survey *s, const trilha_outbox_blocked_group *group, const destination *to) {
  trilha_doctor *d = s->d;
  const bool of_topic = is_of_kafka(group->code),
             lasts = of_topic || trilha_doctor_age_s(group->failing_since) >= FAILING_S;
  d->about.kind = of_topic ? "topic_failing" : "lanes_failing";
  d->about.next_at = group->next_at;
  if (group->failing_since.data != NULL) d->about.since = group->failing_since;
  if (of_topic && to->head_at.size > 0) d->about.since = to->head_at;
  add_whose(s, group);
  add_next_try(d);
  offer_retry_of_cause(d);
  if (trilha_group_is_thrown(group)) {
    fix_for_tenant(d, "retry --reason 'cause fixed' --yes");
    trilha_doctor_fix_option(d, "cause", group->cause->id);
  } else {
    fix_by_ending_wait(s);
  }
  fix_for_only_message(d);
  trilha_doctor_report(
      d, lasts ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
      lasts ? "%lld {message keeps|messages keep} failing at %.*s (%.*s). Fix the cause, then retry or wait"
            : "%lld {message|messages} failed at %.*s (%.*s). Wait for the retry",
      lasts
          ? "%lld {mensagem continua|mensagens continuam} falhando em %.*s (%.*s). Corrija a causa, e repita ou aguarde"
          : "%lld {mensagem falhou|mensagens falharam} em %.*s (%.*s). Aguarde a nova tentativa",
      (long long)group->lanes, TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

/* No wait ends it, so it is a problem at once. */
static void report_refused(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  d->about.kind = "handler_refused";
  add_waiting(d);
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "a handler at %.*s must name its isolation level (ISOLATION_LEVEL_REQUIRED). Its messages wait "
                       "until you deploy that: the application's log has the line to write",
                       "um handler em %.*s precisa indicar seu nível de isolamento (ISOLATION_LEVEL_REQUIRED). Suas "
                       "mensagens esperam até que você implante isso: o log da aplicação tem a linha a escrever",
                       TEXT_ARGUMENTS(group->destination));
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
    trilha_doctor_fix_on_log(d, "subject ledger");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "messages to %.*s wait, because the database may lack erasures of the ledger "
                         "(ERASURE_NOT_APPLIED). " TRILHA_LEDGER_QUESTION,
                         "mensagens para %.*s esperam, pois podem faltar no banco apagamentos do livro "
                         "(ERASURE_NOT_APPLIED). " TRILHA_LEDGER_QUESTION_PT,
                         TEXT_ARGUMENTS(group->destination));
    return;
  }
  if (trilha_text_is(group->code, "COPY_HELD")) {
    trilha_doctor_report_copy(d);
    return;
  }
  fix_for_tenant(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "messages to %.*s are held (%.*s). List them to see what ends the hold",
                       "mensagens para %.*s estão retidas (%.*s). Liste-as para ver o que encerra a retenção",
                       TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(group->code));
}

/* A backfill is part of a deployment, and needs attention only if it does not begin. */
static trilha_status check_backfill(void *user, const trilha_outbox_backfill *backfill) {
  trilha_doctor *d = user;
  if (!trilha_text_equal(backfill->destination, d->about.destination) || backfill->state >= TRILHA_BACKFILL_READING ||
      trilha_doctor_age_s(backfill->requested_at) < LATE_S)
    return TRILHA_OK;
  d->about.kind = "lanes_held";
  fix_for(d, "outbox status");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "%.*s has not begun to get its stored messages (BACKFILL_RUNNING). The outbox's status says "
                       "what it waits for",
                       "%.*s ainda não começou a receber suas mensagens armazenadas (BACKFILL_RUNNING). O status do "
                       "outbox diz o que ele espera",
                       TEXT_ARGUMENTS(backfill->destination));
  return TRILHA_OK;
}

static void check_group(survey *s, const trilha_outbox_blocked_group *group) {
  trilha_doctor *d = s->d;
  destination *to = find(s, group->destination);
  const bool is_dead = trilha_text_is(group->state, "dead"), is_held = trilha_text_is(group->state, "held");
  const bool is_outage = trilha_group_is_outage(group);
  to->is_explained = true;
  if (!is_dead && (is_outage || !is_held) && trilha_doctor_is_hung(d, group->destination)) return;
  if (group->lanes == 0 || (is_outage && has_only_bugs(s, group->destination, (trilha_text){0}))) return;
  if (is_outage) to->tenants_failing += group->tenants;
  if ((is_outage && to->tenants_named > 0) || (is_held && trilha_text_is(group->code, "TENANT_PAUSED"))) return;
  if (s->tenant.data == NULL && trilha_text_is(group->code, "DISPATCH_HELD")) return; /* see the restore */
  if (!is_dead && !is_held && trilha_text_is(group->code, "NO_HANDLER")) {
    s->has_unhandled = true; /* reported afterwards, by type */
    return;
  }
  d->about = (trilha_finding_about){.code = group->code,
                                    .cause = group->error_text,
                                    .destination = group->destination,
                                    .tenant = s->tenant,
                                    .since = group->since,
                                    .count = group->lanes,
                                    .cause_id = group->cause->id,
                                    .error_class = group->cause->error_class,
                                    .error_location = group->cause->location};
  trilha_doctor_name_time_limit(d);
  if (is_dead)
    report_dead(s, group);
  else if (is_outage)
    report_outage(s, group, to);
  else if (is_held && trilha_text_is(group->code, "BACKFILL_RUNNING"))
    (void)!trilha_outbox_backfills(d->outbox, check_backfill, d, NULL);
  else if (is_held)
    report_held(d, group);
  else if (trilha_text_is(group->code, "ISOLATION_LEVEL_REQUIRED"))
    report_refused(d, group);
  else
    report_failing(s, group, to);
}

static trilha_status note_found(void *user, const trilha_outbox_lane *lane) {
  *(bool *)user = true;
  return TRILHA_OK;
}

static bool waits_for_a_move(const trilha_doctor *d, trilha_text name) {
  const trilha_outbox_lanes_filter filter = {
      .destination = name, .error_code = TRILHA_TEXT("HANDLER_MOVING"), .limit = 1};
  bool found = false;
  return trilha_outbox_lanes(d->outbox, &filter, note_found, &found, NULL) == TRILHA_OK && found;
}

static void check_late(trilha_doctor *d, const destination *to) {
  const long long waited_s = trilha_doctor_age_s(to->head_at);
  if (to->is_explained || trilha_doctor_is_unserved(d, to->name) || waited_s < LATE_S) return;
  if (trilha_doctor_waits_for_rate(d->outbox, to->name)) return;
  d->about = (trilha_finding_about){
      .kind = "backlog_late", .destination = to->name, .since = to->head_at, .count = to->sendable};
  if (waits_for_a_move(d, to->name)) {
    d->about.code = TRILHA_TEXT("HANDLER_MOVING");
    trilha_doctor_fix(d, "outbox lanes");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "messages to %.*s wait for a moved handler's other destination (HANDLER_MOVING). They go on "
                         "when it is not paused, and their earlier ones there are delivered or discarded",
                         "mensagens para %.*s esperam pelo outro destino de um handler que mudou (HANDLER_MOVING). "
                         "Elas seguem quando ele não estiver pausado e as anteriores forem entregues ou descartadas",
                         TEXT_ARGUMENTS(to->name));
    return;
  }
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the oldest message to %.*s has waited for %lld s. Speed up the destination. More workers help "
                       "only if many aggregates have messages and max_in_flight allows it",
                       "a mensagem mais antiga para %.*s espera há %lld s. Acelere o destino. Mais workers só ajudam "
                       "se muitos agregados têm mensagens e max_in_flight permite",
                       TEXT_ARGUMENTS(to->name), waited_s);
}

/* --- reading ------------------------------------------------------------------------------------------------- */

static bool keep_all(survey *s, trilha_text *const *texts) {
  for (; *texts != NULL; texts++)
    if ((*texts)->data != NULL && (**texts = keep(s, **texts)).data == NULL) return false;
  return true;
}

static trilha_status keep_tenant(void *user, const trilha_outbox_tenant_state *row) {
  survey *s = user;
  trilha_outbox_tenant_state t = *row;
  trilha_text *const texts[] = {&t.tenant_id, &t.destination,  &t.breaker,    &t.failing_since, &t.probe_at,
                                &t.retry_at,  &t.error_code,   &t.error_text, &t.message_type,  &t.paused_at,
                                &t.paused_by, &t.pause_reason, NULL};
  if (!keep_all(s, texts)) return TRILHA_NO_MEMORY;
  trilha_buffer_append(&s->tenants, &t, sizeof t);
  return s->tenants.failed;
}

static trilha_status keep_group(void *user, const trilha_outbox_blocked_group *row) {
  survey *s = user;
  trilha_outbox_blocked_group g = *row;
  trilha_cause *cause = trilha_arena_zalloc(&s->arena, sizeof *cause);
  if (cause == NULL) return TRILHA_NO_MEMORY;
  if (row->cause != NULL) *cause = *row->cause;
  g.cause = cause;
  trilha_text *const texts[] = {&g.destination,
                                &g.state,
                                &g.code,
                                &g.since,
                                &g.error_text,
                                &g.tenant_id,
                                &g.message_type,
                                &g.failing_since,
                                &g.next_at,
                                &cause->id,
                                &cause->error_class,
                                &cause->location,
                                NULL};
  if (!keep_all(s, texts)) return TRILHA_NO_MEMORY;
  s->has_gap |= trilha_view_waits_for_earlier(row);
  trilha_buffer_append(&s->groups, &g, sizeof g);
  return s->groups.failed;
}

static trilha_status read_blocked(survey *s, trilha_error *error) {
  trilha_outbox *outbox = s->d->outbox;
  trilha_status status = trilha_outbox_tenant_states(outbox, s->tenant, TRILHA_BROWSE_ROWS_MAX, keep_tenant, s, error);
  const trilha_outbox_blocked_filter filter = {.tenant_id = s->tenant, .by_cause = true, .heads_max = HEADS_MAX};
  if (status == TRILHA_OK && s->has_lanes) status = trilha_outbox_blocked(outbox, &filter, keep_group, s, error);
  return status;
}

static void gather_outages(survey *s) {
  const trilha_blocked_groups groups = {(void *)s->groups.data, s->groups.size / sizeof *groups.items};
  const trilha_outbox_tenant_state *tenants = (const void *)s->tenants.data;
  if (groups.count == 0) return;
  for (size_t i = 0; i < s->count; i++)
    if (s->items[i].is_down) trilha_outage_gather(groups, s->items[i].name, (trilha_text){0});
  for (const trilha_outbox_tenant_state *t = tenants; t != NULL && t < tenants + s->tenants.size / sizeof *t; t++)
    if (trilha_text_is(t->breaker, "open") && !find(s, t->destination)->is_down)
      trilha_outage_gather(groups, t->destination, t->tenant_id);
}

static void check_blocked(survey *s) {
  gather_outages(s);
  const trilha_outbox_tenant_state *tenants = (const void *)s->tenants.data;
  const trilha_outbox_blocked_group *group;
  for (size_t i = 0; i < s->tenants.size / sizeof *tenants; i++) check_tenant(s, &tenants[i]);
  for (size_t i = 0; (group = group_at(s, i)) != NULL; i++) check_group(s, group);
  trilha_buffer_done(&s->tenants);
  trilha_buffer_done(&s->groups);
}

void trilha_doctor_lanes(trilha_doctor *d) {
  survey s = {.d = d};
  trilha_error error = {0};
  trilha_status status = trilha_doctor_each_standing(d, note_standing, &s, &error);
  const bool has_standings = status == TRILHA_OK;
  if (status == TRILHA_OK && s.has_lanes) status = trilha_outbox_breakers(d->outbox, note_breaker, &s, &error);
  if (status == TRILHA_OK) status = read_blocked(&s, &error);
  if (has_standings) trilha_doctor_losses(d, s.has_gap);
  if (has_standings) trilha_doctor_delayed(d);
  check_blocked(&s);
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
  survey s = {.d = d, .tenant = tenant, .has_lanes = true};
  trilha_error error = {0};
  const trilha_status status = read_blocked(&s, &error);
  check_blocked(&s);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  if (s.has_unhandled) trilha_doctor_unhandled(d, tenant);
  trilha_arena_done(&s.arena);
}
