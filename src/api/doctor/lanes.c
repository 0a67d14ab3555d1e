/* doctor/lanes: one finding for each group of waiting lanes, with the remedy for the group's reason. */
#include "base/copy_question.h"
#include "doctor/check.h"
#include "doctor/example.h"
#include "trilha/backfill.h"
#include "view/resend.h"

enum {
  LATE_S = 300,
  FAILING_S = 25 /* until then a retry may succeed, and a process that has the handler may still be starting */
};

typedef trilha_outbox_blocked_group group;

typedef struct survey {
  trilha_doctor *d;
  trilha_text tenant; /* of the reader; absent: all, and the other checks run too */
  size_t examples;
  bool has_losses;
} survey;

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
static void fix_by_probing(const survey *s) {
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

/* An application without tenants has the tenant "default", a name that its team never typed. */
static void add_whose(survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool named = s->examples++ < TRILHA_EXAMPLES_MAX && trilha_doctor_add_example(d, g);
  trilha_doctor_add_thrower(d);
  if (!named && g->message_type.data != NULL)
    trilha_doctor_evidence(d, "{Its type is|All that failed are} `%.*s`",
                           "{Seu tipo é|Todas as que falharam são} `%.*s`", TEXT_ARGUMENTS(g->message_type));
  if ((named && g->lanes == 1) || d->about.tenant.data != NULL || trilha_text_is(g->tenant_id, "default")) return;
  if (g->tenant_id.data == NULL)
    trilha_doctor_evidence(d, "%lld tenants are affected", "%lld tenants são afetados", (long long)g->tenants);
  else
    trilha_doctor_evidence(d, "Only tenant %.*s is affected", "Só o tenant %.*s é afetado",
                           TEXT_ARGUMENTS(g->tenant_id));
}

static void add_next_try(trilha_doctor *d, const group *g) {
  const long long wait_s = -trilha_doctor_age_s(g->next_at);
  d->about.next_at = g->next_at;
  if (wait_s > 0)
    trilha_doctor_evidence(d, "The next try is in %lld s", "A próxima tentativa é em %lld s", wait_s);
  else if (g->next_at.data != NULL)
    trilha_doctor_evidence(d, "The next try is due now", "A próxima tentativa é agora");
}

/* Each lane has one message or more. */
void trilha_doctor_add_waiting(trilha_doctor *d) {
  if (d->about.count > 0)
    trilha_doctor_evidence(d, "At least %lld {message waits|messages wait}",
                           "Ao menos %lld {mensagem espera|mensagens esperam}", (long long)d->about.count);
}

static bool has_gap(const survey *s, const group *g) {
  return s->tenant.data == NULL && trilha_view_waits_for_earlier(g);
}

/* --- pauses and holds ----------------------------------------------------------------------------------------- */

static void report_paused(const survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool of_tenant = g->wait_reason == TRILHA_WAIT_TENANT_PAUSED;
  if (s->tenant.data == NULL)
    d->about.actions = of_tenant ? TRILHA_ACTION_RESUME_TENANT : TRILHA_ACTION_RESUME_DESTINATION;
  trilha_doctor_add_waiting(d);
  (of_tenant ? fix_for_tenant : fix_for)(d, "outbox resume --reason 'pause is over'");
  if (of_tenant)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "tenant %.*s is paused at %.*s. Resume it when the pause is over",
                         "o tenant %.*s está pausado em %.*s. Retome-o quando a pausa terminar",
                         TEXT_ARGUMENTS(g->tenant_id), TEXT_ARGUMENTS(g->destination));
  else
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING, "%.*s is paused (DESTINATION_PAUSED). Resume it when the pause is over",
        "%.*s está pausado (DESTINATION_PAUSED). Retome-o quando a pausa terminar", TEXT_ARGUMENTS(g->destination));
}

static void report_more_tenants(trilha_doctor *d, const group *g) {
  const bool are_paused = g->wait_reason == TRILHA_WAIT_TENANT_PAUSED;
  d->about = (trilha_finding_about){.kind = d->about.kind, .destination = g->destination, .count = g->tenants};
  trilha_doctor_fix(d, "outbox breakers");
  trilha_doctor_report(d, are_paused ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM,
                       are_paused ? "%lld more tenants are paused at %.*s. List them with their reasons"
                                  : "%lld more tenants keep failing at %.*s. List them with their errors",
                       are_paused ? "mais %lld tenants estão pausados em %.*s. Liste-os com seus motivos"
                                  : "mais %lld tenants continuam falhando em %.*s. Liste-os com seus erros",
                       (long long)g->tenants, TEXT_ARGUMENTS(g->destination));
}

/* A backfill is part of a deployment, and needs attention only if it does not begin. */
static trilha_status check_backfill(void *user, const trilha_outbox_backfill *backfill) {
  trilha_doctor *d = user;
  if (!trilha_text_equal(backfill->destination, d->about.destination) || backfill->state >= TRILHA_BACKFILL_READING ||
      trilha_doctor_age_s(backfill->requested_at) < LATE_S)
    return TRILHA_OK;
  fix_for(d, "outbox status");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "%.*s has not begun to get its stored messages (BACKFILL_RUNNING). The outbox's status says "
                       "what it waits for",
                       "%.*s ainda não começou a receber suas mensagens armazenadas (BACKFILL_RUNNING). O status do "
                       "outbox diz o que ele espera",
                       TEXT_ARGUMENTS(backfill->destination));
  return TRILHA_OK;
}

/* The checks of the restore and of the workers report three of the holds. */
static void report_held(const survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool of_ledger = trilha_text_is(g->code, "ERASURE_NOT_APPLIED");
  if (trilha_text_is(g->code, "BACKFILL_RUNNING")) {
    (void)!trilha_outbox_backfills(d->outbox, check_backfill, d, NULL);
    return;
  }
  if (s->tenant.data == NULL && (trilha_text_is(g->code, "DISPATCH_HELD") ||
                                 trilha_text_is(g->code, "PROCESS_BLOCKED") || (of_ledger && d->awaits_ledger)))
    return;
  trilha_doctor_add_waiting(d);
  if (of_ledger) {
    trilha_doctor_fix_on_log(d, "subject ledger");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "messages to %.*s wait, because the database may lack erasures of the ledger "
                         "(ERASURE_NOT_APPLIED). " TRILHA_LEDGER_QUESTION,
                         "mensagens para %.*s esperam, pois podem faltar no banco apagamentos do livro "
                         "(ERASURE_NOT_APPLIED). " TRILHA_LEDGER_QUESTION_PT,
                         TEXT_ARGUMENTS(g->destination));
    return;
  }
  fix_for_tenant(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "messages to %.*s are held (%.*s). List them to see what ends the hold",
                       "mensagens para %.*s estão retidas (%.*s). Liste-as para ver o que encerra a retenção",
                       TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(g->code));
}

/* --- handlers ------------------------------------------------------------------------------------------------- */

static trilha_status add_version(void *command, const trilha_outbox_entry *entry) {
  trilha_buffer_add_string(command, " --type-version");
  trilha_doctor_add_word(command, entry->version);
  return TRILHA_CANCELLED; /* each destination has the same */
}

static trilha_status keep_head(void *user, const trilha_outbox_lane *lane) {
  trilha_buffer_add_format(user, "%.*s%c%.*s", TEXT_ARGUMENTS(lane->message_type), '\0',
                           TEXT_ARGUMENTS(lane->message_id));
  return TRILHA_OK;
}

/* The command takes one head's type, also behind the heads. It names the version, because a handler may take the type's
 * others. It reaches all tenants, and cannot be undone, so it is in no tenant's report and is not the finding's fix. */
static void add_discard_command(trilha_doctor *d, bool has_route) {
  const trilha_outbox_lanes_filter filter = {.destination = d->about.destination,
                                             .error_code = has_route ? d->about.code : (trilha_text){0},
                                             .limit = 1,
                                             .message_type = d->about.message_type};
  TRILHA_BUFFER_SCOPED head = {0}, words = {0};
  if (trilha_outbox_lanes(d->outbox, &filter, keep_head, &head, NULL) != TRILHA_OK || head.size == 0) return;
  const char *type = head.data, *id = type + strlen(type) + 1;
  trilha_doctor_add_word(&words, filter.destination);
  trilha_buffer_add_string(&words, " --all-of-type");
  trilha_doctor_add_word(&words, trilha_text_of(type));
  if (has_route && trilha_outbox_message(d->outbox, trilha_text_of(id), add_version, &words, NULL) != TRILHA_CANCELLED)
    return;
  trilha_doctor_extra(
      d, TRILHA_EXTRA_COMMANDS,
      "To discard them for good, run `trilha outbox discard --destination%s --reason unhandled --yes`",
      "Para descartá-las de vez, execute `trilha outbox discard --destination%s --reason unhandled --yes`",
      trilha_buffer_text(&words).data);
}

static void report_unhandled(const survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool has_route = trilha_text_is(g->code, "NO_HANDLER");
  if (has_route) d->about.message_type = g->message_type;
  d->about.actions = TRILHA_ACTION_DISCARD_LANES;
  if (s->tenant.data == NULL) add_discard_command(d, has_route);
  trilha_doctor_add_waiting(d);
  fix_for_tenant(d, "outbox lanes");
  const trilha_finding_level level =
      has_route && trilha_doctor_age_s(g->since) < FAILING_S ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM;
  if (d->about.message_type.data != NULL)
    trilha_doctor_report(d, level,
                         "no handler takes `%.*s` at %.*s. Deploy a build that has one, or discard the messages",
                         "nenhum handler aceita `%.*s` em %.*s. Implante uma versão que tenha um, ou descarte as "
                         "mensagens",
                         TEXT_ARGUMENTS(g->message_type), TEXT_ARGUMENTS(g->destination));
  else
    trilha_doctor_report(
        d, level,
        "no handler takes the messages to %.*s (%.*s). If you renamed its handler, give the new one "
        "this former name. Otherwise bring the handler or worker back, or discard the messages",
        "nenhum handler aceita as mensagens para %.*s (%.*s). Se você renomeou o handler, informe "
        "este nome antigo no novo. Senão, traga de volta o handler ou worker, ou descarte as mensagens",
        TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(g->code));
}

/* No wait ends it, so it is a problem at once. */
static void report_refused(trilha_doctor *d) {
  trilha_doctor_add_waiting(d);
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "a handler at %.*s must name its isolation level (ISOLATION_LEVEL_REQUIRED). Its messages wait "
                       "until you deploy that: the application's log has the line to write",
                       "um handler em %.*s precisa indicar seu nível de isolamento (ISOLATION_LEVEL_REQUIRED). Suas "
                       "mensagens esperam até que você implante isso: o log da aplicação tem a linha a escrever",
                       TEXT_ARGUMENTS(d->about.destination));
}

/* --- failures ------------------------------------------------------------------------------------------------- */

static void add_failure(survey *s, const group *g) {
  trilha_finding_about *about = &s->d->about;
  if (g->error_code.data != NULL && g->wait_reason != TRILHA_WAIT_HELD) about->code = g->error_code;
  about->cause = g->error_text;
  about->cause_id = g->cause->id;
  about->error_class = g->cause->error_class;
  about->error_location = g->cause->location;
  /* The messages of an outage are at fault only if they share an exception. */
  if (g->wait_reason == TRILHA_WAIT_DEAD || g->wait_reason == TRILHA_WAIT_FAILING || about->error_class.data != NULL)
    about->actions = TRILHA_ACTION_RETRY_LANES | TRILHA_ACTION_DISCARD_LANES;
  trilha_doctor_name_time_limit(s->d);
  add_whose(s, g);
}

/* A worker that makes single runs has always ended by now, so its failures show here or nowhere. */
void trilha_doctor_add_last_failure(trilha_doctor *d) {
  const group *g;
  for (size_t i = 0; (g = trilha_doctor_group_at(d, i)) != NULL; i++)
    if (g->wait_reason == TRILHA_WAIT_NO_WORKER && g->code.data != NULL &&
        trilha_text_equal(g->destination, d->about.destination))
      break;
  if (g == NULL) return;
  d->about.code = g->code;
  d->about.cause = g->error_text;
  if (!trilha_doctor_add_example(d, g)) return;
  trilha_doctor_add_thrower(d);
  const char *stop = d->extras[TRILHA_EXTRA_COMMANDS].size > 0 ? ". " : "";
  const char *command = g->lanes == 1 ? "retry" : "outbox probe --destination";
  const trilha_text operand = g->lanes == 1 ? d->about.message_id : g->destination;
  trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS, "%sAfter a fix, `trilha %s %.*s` ends the backoff",
                      "%sApós uma correção, `trilha %s %.*s` encerra o backoff", stop, command,
                      TEXT_ARGUMENTS(operand));
}

/* Whether --code alone could select another cause's messages too, or only a part of these. */
static bool needs_cause(const trilha_doctor *d, const group *g) {
  const group *other;
  for (size_t i = 0; (other = trilha_doctor_group_at(d, i)) != NULL; i++)
    if (other->cause->error_class.data != NULL && trilha_text_equal(other->destination, g->destination)) return true;
  return g->lanes > TRILHA_OUTBOX_LANES_MAX;
}

static void report_dead(survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool refused = g->code.data != NULL && strstr(g->code.data, "_REFUSED") != NULL;
  add_failure(s, g);
  fix_for_tenant(d, "retry --reason 'cause fixed' --yes");
  if (g->code.data != NULL) trilha_doctor_fix_option(d, "code", g->code);
  if (g->cause->id.data == NULL)
    trilha_buffer_add_string(&d->fix, " --all");
  else if (needs_cause(d, g))
    trilha_doctor_fix_option(d, "cause", g->cause->id);
  trilha_doctor_evidence(
      d, "{It is|They are} not retried, and later messages of {its aggregate|their aggregates} wait",
      "Não há novas tentativas, e as mensagens seguintes {do seu agregado|dos seus agregados} esperam");
  fix_for_only_message(d);
  if (has_gap(s, g) && !s->has_losses) trilha_doctor_advise_on_gap(d);
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      refused
          ? "%lld {message|messages} refused by %.*s (%.*s). Fix the cause and retry, or correct or discard {it|them}"
          : "%lld {message|messages} could not be delivered to %.*s (%.*s). Fix the cause and retry",
      refused ? "%lld {mensagem recusada|mensagens recusadas} por %.*s (%.*s). Corrija a causa e tente de novo, ou "
                "corrija ou descarte {a mensagem|as mensagens}"
              : "%lld {mensagem não foi entregue|mensagens não foram entregues} a %.*s (%.*s). Corrija a causa e tente "
                "de novo",
      (long long)g->lanes, TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static trilha_status note_head(void *user, const trilha_outbox_standing *standing) {
  trilha_finding_about *about = user;
  if (trilha_text_equal(standing->destination, about->destination)) about->since = standing->head_at;
  return TRILHA_OK;
}

/* A failing Kafka topic opens no breaker and uses up no attempts, so it never becomes another finding. */
static void report_failing(survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool of_topic = g->wait_reason == TRILHA_WAIT_TOPIC_FAILING;
  const bool lasts = of_topic || trilha_doctor_age_s(g->failing_since) >= FAILING_S;
  if (of_topic && s->tenant.data == NULL) (void)!trilha_doctor_each_standing(d, note_head, &d->about, NULL);
  add_failure(s, g);
  add_next_try(d, g);
  if (g->cause->error_class.data != NULL) {
    fix_for_tenant(d, "retry --reason 'cause fixed' --yes");
    trilha_doctor_fix_option(d, "cause", g->cause->id);
  } else {
    fix_by_probing(s);
  }
  fix_for_only_message(d);
  if (has_gap(s, g)) trilha_doctor_advise_on_gap(d);
  trilha_doctor_report(
      d, lasts || has_gap(s, g) ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
      lasts ? "%lld {message keeps|messages keep} failing at %.*s (%.*s). Fix the cause, then retry or wait"
            : "%lld {message|messages} failed at %.*s (%.*s). Wait for the retry",
      lasts
          ? "%lld {mensagem continua|mensagens continuam} falhando em %.*s (%.*s). Corrija a causa, e repita ou aguarde"
          : "%lld {mensagem falhou|mensagens falharam} em %.*s (%.*s). Aguarde a nova tentativa",
      (long long)g->lanes, TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

static void advise_on_outage(const survey *s, const group *g, bool of_tenant) {
  trilha_doctor *d = s->d;
  if (has_gap(s, g))
    trilha_doctor_advise_on_gap(d);
  else if (g->error_code.data == NULL) /* none of the reader's messages has failed */
    trilha_doctor_evidence(d, "Delivery resumes by itself", "A entrega volta sozinha");
  else if (strncmp(g->error_code.data, "HANDLER_", strlen("HANDLER_")) == 0 || d->about.error_class.data != NULL)
    trilha_doctor_evidence(d, "Fix its handler, or what that depends on: delivery then resumes by itself",
                           "Corrija o handler, ou aquilo de que ele depende: a entrega então volta sozinha");
  else if (of_tenant)
    trilha_doctor_evidence(d, "Find out why the receiver rejects this one: delivery resumes by itself",
                           "Descubra por que o receptor rejeita este: a entrega volta sozinha");
  else
    trilha_doctor_evidence(d, "Repair the destination or its settings: delivery then resumes by itself",
                           "Repare o destino ou sua configuração: a entrega então volta sozinha");
}

static void report_outage(survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const bool of_tenant = g->wait_reason == TRILHA_WAIT_TENANT_OUTAGE;
  add_failure(s, g);
  if (s->tenant.data == NULL) d->about.actions |= TRILHA_ACTION_PROBE | (of_tenant ? TRILHA_ACTION_PAUSE_TENANT : 0);
  if (of_tenant)
    trilha_doctor_evidence(d, "At least %lld {message waits|messages wait}. Other tenants are not held",
                           "Ao menos %lld {mensagem espera|mensagens esperam}. Os outros tenants não são retidos",
                           (long long)g->lanes);
  else
    trilha_doctor_evidence(d, "At least %lld {message waits|messages wait} until %.*s works again",
                           "Ao menos %lld {mensagem espera|mensagens esperam} até que %.*s volte a funcionar",
                           (long long)g->lanes, TEXT_ARGUMENTS(g->destination));
  add_next_try(d, g);
  fix_by_probing(s);
  if (g->wait_reason == TRILHA_WAIT_HELD) {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%.*s answered 410 (ENDPOINT_GONE). Restore the endpoint, or correct its address",
                         "%.*s respondeu 410 (ENDPOINT_GONE). Restaure o endpoint ou corrija o endereço",
                         TEXT_ARGUMENTS(g->destination));
    return;
  }
  advise_on_outage(s, g, of_tenant);
  if (of_tenant)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "tenant %.*s keeps failing at %.*s (%.*s)",
                         "o tenant %.*s continua falhando em %.*s (%.*s)", TEXT_ARGUMENTS(g->tenant_id),
                         TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
  else if (g->error_code.data == NULL)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%.*s is down", "%.*s está fora do ar",
                         TEXT_ARGUMENTS(g->destination));
  else
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%.*s keeps failing (%.*s)", "%.*s continua falhando (%.*s)",
                         TEXT_ARGUMENTS(g->destination), TEXT_ARGUMENTS(brief_cause(&d->about)));
}

/* --- the check ------------------------------------------------------------------------------------------------ */

static void report_group(survey *s, const group *g) {
  trilha_doctor *d = s->d;
  const trilha_wait_reason reason = g->wait_reason;
  const bool of_tenant = reason == TRILHA_WAIT_TENANT_PAUSED || reason == TRILHA_WAIT_TENANT_OUTAGE;
  d->about = (trilha_finding_about){.kind = trilha_wait_reason_name(reason),
                                    .code = g->code,
                                    .destination = g->destination,
                                    .tenant = of_tenant ? g->tenant_id : s->tenant,
                                    .since = g->since,
                                    .count = g->lanes,
                                    .dead = g->dead};
  if (of_tenant && g->tenant_id.data == NULL)
    report_more_tenants(d, g);
  else if (reason == TRILHA_WAIT_COPY)
    trilha_doctor_report_copy(d);
  else if (reason == TRILHA_WAIT_DESTINATION_PAUSED || reason == TRILHA_WAIT_TENANT_PAUSED)
    report_paused(s, g);
  else if (reason == TRILHA_WAIT_HELD)
    trilha_text_is(g->code, "ENDPOINT_GONE") ? report_outage(s, g) : report_held(s, g);
  else if (reason == TRILHA_WAIT_NO_HANDLER)
    report_unhandled(s, g);
  else if (reason == TRILHA_WAIT_DEAD)
    report_dead(s, g);
  else if (reason == TRILHA_WAIT_HANDLER_REFUSED)
    report_refused(d);
  else if (s->has_losses && has_gap(s, g))
    return;
  else if (reason == TRILHA_WAIT_OUTAGE || reason == TRILHA_WAIT_TENANT_OUTAGE)
    report_outage(s, g);
  else if (reason == TRILHA_WAIT_FAILING || reason == TRILHA_WAIT_TOPIC_FAILING)
    report_failing(s, g);
  /* Other checks report a missing worker and a crash. A move is reported once it is late, and a limit is no fault. */
}

static trilha_status check_late(void *user, const trilha_outbox_standing *standing) {
  trilha_doctor *d = user;
  const trilha_text name = standing->destination;
  const long long waited_s = trilha_doctor_age_s(standing->head_at);
  const group *g;
  if (trilha_doctor_is_unserved(d, name) || waited_s < LATE_S) return TRILHA_OK;
  for (size_t i = 0; (g = trilha_doctor_group_at(d, i)) != NULL; i++)
    if (trilha_text_equal(g->destination, name) && g->wait_reason != TRILHA_WAIT_HANDLER_MOVING) return TRILHA_OK;
  d->about = (trilha_finding_about){.kind = "backlog_late",
                                    .destination = name,
                                    .since = standing->head_at,
                                    .count = standing->ready + standing->waiting + standing->leased + standing->held};
  if (trilha_doctor_waiting(d, name, TRILHA_WAIT_HANDLER_MOVING) > 0) {
    d->about.code = TRILHA_TEXT("HANDLER_MOVING");
    trilha_doctor_fix(d, "outbox lanes");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "messages to %.*s wait for a moved handler's other destination (HANDLER_MOVING). They go on "
                         "when it is not paused, and their earlier ones there are delivered or discarded",
                         "mensagens para %.*s esperam pelo outro destino de um handler que mudou (HANDLER_MOVING). "
                         "Elas seguem quando ele não estiver pausado e as anteriores forem entregues ou descartadas",
                         TEXT_ARGUMENTS(name));
    return TRILHA_OK;
  }
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the oldest message to %.*s has waited for %lld s. Speed up the destination. More workers help "
                       "only if many aggregates have messages and max_in_flight allows it",
                       "a mensagem mais antiga para %.*s espera há %lld s. Acelere o destino. Mais workers só ajudam "
                       "se muitos agregados têm mensagens e max_in_flight permite",
                       TEXT_ARGUMENTS(name), waited_s);
  return TRILHA_OK;
}

static void report_groups(survey *s) {
  const group *g;
  for (size_t i = 0; (g = trilha_doctor_group_at(s->d, i)) != NULL; i++) report_group(s, g);
  s->d->about = (trilha_finding_about){0};
}

void trilha_doctor_lanes(trilha_doctor *d) {
  trilha_error error = {0};
  const trilha_status status = trilha_doctor_each_standing(d, check_late, d, &error);
  if (status != TRILHA_OK) {
    trilha_doctor_report_failure(d, status, &error);
    return;
  }
  survey s = {.d = d, .has_losses = trilha_doctor_losses(d)};
  trilha_doctor_delayed(d);
  report_groups(&s);
  if (d->standings.has_lanes) trilha_doctor_crashed_messages(d);
}

void trilha_doctor_tenant_lanes(trilha_doctor *d, trilha_text tenant) {
  trilha_error error = {0};
  const trilha_status status = trilha_doctor_read_groups(d, tenant, &error);
  if (status == TRILHA_OK)
    report_groups(&(survey){.d = d, .tenant = tenant});
  else
    trilha_doctor_report_failure(d, status, &error);
  trilha_doctor_forget_standings(d);
}
