/* doctor/lanes: the check of an outbox's blocked and late lanes, each with the destination's last error. */
#include "base/arena.h"
#include "base/clock.h"
#include "doctor/check.h"
#include "trilha/breaker.h"
#include "trilha/outbox_browse.h"

enum { LATE_S = 300 };

typedef struct destination {
  trilha_text name, head_at;
  int64_t sendable;  /* lanes that no dead letter blocks */
  bool is_explained; /* a finding gives the reason why its lanes wait */
  bool is_stopped;   /* by a pause or a restore */
  bool is_down;      /* its breaker was reported */
} destination;

typedef struct survey {
  trilha_doctor *d;
  trilha_text tenant; /* absent: all */
  trilha_arena arena;
  destination items[TRILHA_OUTBOX_DESTINATIONS_MAX + 1]; /* the last stands for one that was added meanwhile */
  size_t count;
  bool has_lanes;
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
  s->items[s->count++] = (destination){.name = trilha_text_of(trilha_arena_copy(&s->arena, standing->destination)),
                                       .head_at = trilha_text_of(trilha_arena_copy(&s->arena, standing->head_at)),
                                       .sendable = sendable,
                                       .is_explained = standing->dead + standing->held > 0,
                                       .is_stopped = mentions(standing->held_because, "DESTINATION_PAUSED") ||
                                                     mentions(standing->held_because, "DISPATCH_HELD")};
  return s->items[s->count - 1].name.data == NULL ? TRILHA_NO_MEMORY : TRILHA_OK;
}

static void fix_for(trilha_doctor *d, const char *subcommand) {
  trilha_doctor_fix(d, subcommand);
  trilha_doctor_fix_option(d, "destination", d->about.destination);
}

static void report_outage(trilha_doctor *d) {
  d->about.kind = "breaker_open";
  d->about.actions = d->about.tenant.data == NULL ? TRILHA_ACTION_PROBE : 0;
  fix_for(d, "outbox probe");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%.*s keeps failing with %.*s; lanes held: %lld. An outage ends by itself, but a refused "
                       "credential or address does not. Repair the destination or its settings; a probe then resumes "
                       "delivery",
                       "%.*s continua falhando com %.*s; faixas retidas: %lld. Uma queda passa sozinha, mas uma "
                       "credencial ou um endereço recusado não. Repare o destino ou sua configuração; uma sondagem "
                       "então retoma a entrega",
                       TEXT_ARGUMENTS(d->about.destination), TEXT_ARGUMENTS(d->about.code), (long long)d->about.count);
}

/* From the breaker and not from the held lanes, because a probe takes its lane out of these. */
static trilha_status check_breaker(void *user, const trilha_outbox_breaker *breaker) {
  survey *s = user;
  destination *to = find(s, breaker->destination);
  if (!breaker->open || to->sendable == 0 || to->is_stopped) return TRILHA_OK;
  to->is_down = to->is_explained = true;
  s->d->about = (trilha_finding_about){
      .code = breaker->error_code.data == NULL ? TRILHA_TEXT("BREAKER_OPEN") : breaker->error_code,
      .cause = breaker->error_text,
      .destination = breaker->destination,
      .since = breaker->failing_since,
      .count = to->sendable};
  report_outage(s->d);
  return TRILHA_OK;
}

static bool is_of_kafka(trilha_text code) {
  static const char prefix[] = "KAFKA_";
  return code.size >= sizeof prefix && memcmp(code.data, prefix, sizeof prefix - 1) == 0;
}

static void report_dead(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  const trilha_text code = group->code.data == NULL ? TRILHA_TEXT("LEASE_EXPIRED") : group->code;
  d->about.kind = "lanes_dead";
  d->about.actions = TRILHA_ACTION_RETRY_LANES | TRILHA_ACTION_DISCARD_LANES;
  fix_for(d, "outbox retry --reason 'cause fixed' --yes");
  if (group->code.data != NULL) trilha_doctor_fix_option(d, "code", group->code);
  if (d->about.tenant.data != NULL) trilha_doctor_fix_option(d, "tenant", d->about.tenant);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "lanes to %.*s that a dead letter blocks: %lld. They failed with %.*s. Fix the cause and retry, "
                       "or correct or discard the message",
                       "faixas para %.*s bloqueadas por uma dead letter: %lld. Elas falharam com %.*s. Corrija a causa "
                       "e tente de novo, ou corrija ou descarte a mensagem",
                       TEXT_ARGUMENTS(group->destination), (long long)group->lanes, TEXT_ARGUMENTS(code));
}

/* A failing Kafka topic opens no breaker and uses up no attempts, so it never becomes another finding. */
static void report_failing(trilha_doctor *d, const trilha_outbox_blocked_group *group, const destination *to) {
  const trilha_text code = group->code.data == NULL ? TRILHA_TEXT("LEASE_EXPIRED") : group->code;
  const bool of_topic = is_of_kafka(code);
  d->about.kind = of_topic ? "topic_failing" : "lanes_failing";
  if (of_topic && to->head_at.size > 0) d->about.since = to->head_at;
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, of_topic ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "lanes to %.*s that wait with %.*s: %lld. They are retried",
                       "faixas para %.*s que esperam com %.*s: %lld. Elas são tentadas de novo",
                       TEXT_ARGUMENTS(group->destination), TEXT_ARGUMENTS(code), (long long)group->lanes);
}

static void report_held(trilha_doctor *d, const trilha_outbox_blocked_group *group) {
  const trilha_text name = group->destination;
  const long long lanes = group->lanes;
  d->about.kind = "lanes_held";
  fix_for(d, "outbox lanes");
  if (trilha_text_is(group->code, "DESTINATION_PAUSED")) {
    d->about.kind = "destination_paused";
    d->about.cause = (trilha_text){0};
    d->about.actions = d->about.tenant.data == NULL ? TRILHA_ACTION_RESUME_DESTINATION : 0;
    fix_for(d, "outbox resume --reason 'pause is over'");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%.*s is paused; lanes held: %lld (DESTINATION_PAUSED)",
                         "%.*s está pausado; faixas retidas: %lld (DESTINATION_PAUSED)", TEXT_ARGUMENTS(name), lanes);
  } else if (trilha_text_is(group->code, "ENDPOINT_GONE")) {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%.*s answered 410; lanes held: %lld (ENDPOINT_GONE). Correct its address, then reload the "
                         "service or restart its workers",
                         "%.*s respondeu 410; faixas retidas: %lld (ENDPOINT_GONE). Corrija o endereço, e recarregue o "
                         "serviço ou reinicie os workers",
                         TEXT_ARGUMENTS(name), lanes);
  } else {
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "lanes to %.*s that are held and not sent: %lld (%.*s)",
                         "faixas para %.*s retidas e não enviadas: %lld (%.*s)", TEXT_ARGUMENTS(name), lanes,
                         TEXT_ARGUMENTS(group->code));
  }
}

static trilha_status check_group(void *user, const trilha_outbox_blocked_group *group) {
  survey *s = user;
  trilha_doctor *d = s->d;
  destination *to = find(s, group->destination);
  const bool is_dead = trilha_text_is(group->state, "dead"), is_held = trilha_text_is(group->state, "held");
  const bool by_breaker = is_held && trilha_text_is(group->code, "BREAKER_OPEN");
  to->is_explained = true;
  if (to->is_down && (by_breaker || (!is_dead && !is_held))) return TRILHA_OK;
  if (s->tenant.data == NULL && trilha_text_is(group->code, "DISPATCH_HELD")) return TRILHA_OK; /* see the restore */
  d->about = (trilha_finding_about){.code = group->code,
                                    .cause = group->error_text,
                                    .destination = group->destination,
                                    .tenant = s->tenant,
                                    .since = group->since,
                                    .count = group->lanes};
  if (is_dead)
    report_dead(d, group);
  else if (by_breaker)
    report_outage(d);
  else if (is_held)
    report_held(d, group);
  else
    report_failing(d, group, to);
  return TRILHA_OK;
}

static void check_late(trilha_doctor *d, const destination *to) {
  int64_t head_us = 0;
  if (to->is_explained || !trilha_timestamp_parse(to->head_at, &head_us)) return;
  const long long age_s = (trilha_clock_wall_us() - head_us) / 1000000;
  if (age_s < LATE_S) return;
  d->about = (trilha_finding_about){
      .kind = "backlog_late", .destination = to->name, .since = to->head_at, .count = to->sendable};
  fix_for(d, "outbox lanes");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the oldest message to %.*s has waited for %lld s. Add workers, or speed up the destination",
                       "a mensagem mais antiga para %.*s espera há %lld s. Adicione workers ou acelere o destino",
                       TEXT_ARGUMENTS(to->name), age_s);
}

void trilha_doctor_lanes(trilha_doctor *d) {
  survey s = {.d = d};
  trilha_error error = {0};
  trilha_status status = trilha_outbox_status(d->outbox, note_standing, &s, &error);
  if (status == TRILHA_OK) trilha_doctor_losses(d, s.has_lanes);
  if (status == TRILHA_OK) trilha_doctor_delayed(d);
  if (status == TRILHA_OK && s.has_lanes) status = trilha_outbox_breakers(d->outbox, check_breaker, &s, &error);
  if (status == TRILHA_OK && s.has_lanes) status = trilha_outbox_blocked(d->outbox, s.tenant, check_group, &s, &error);
  if (status != TRILHA_OK) trilha_doctor_report_failure(d, status, &error);
  for (size_t i = 0; status == TRILHA_OK && i < s.count; i++) check_late(d, &s.items[i]);
  trilha_arena_done(&s.arena);
}

void trilha_doctor_tenant_lanes(trilha_doctor *d, trilha_text tenant) {
  survey s = {.d = d, .tenant = tenant};
  trilha_error error = {0};
  if (trilha_outbox_blocked(d->outbox, tenant, check_group, &s, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
}
