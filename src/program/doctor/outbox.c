/* doctor/outbox: the checks of an outbox's role, workers, lanes and inbox. */
#include <stdio.h>

#include "base/clock.h"
#include "config/declared.h"
#include "doctor/check.h"
#include "trilha/pause.h"

enum { LATE_S = 300, DESTINATION_SIZE = 64 };

#define TEXT_ARGUMENTS(text) (int)(text).size, (text).data == NULL ? "" : (text).data

void trilha_doctor_outbox_role(trilha_doctor *d) {
  trilha_outbox_duties duties = {0};
  trilha_error error = {0};
  if (trilha_outbox_duties_of_caller(d->outbox, &duties, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  trilha_doctor_fix(d, "outbox grant LOGIN --duty relay");
  if (!duties.relays && !duties.operates)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "this login may neither deliver nor operate. Grant it a duty as the outbox's owner",
                         "este login não pode entregar nem operar. Conceda-lhe uma função como dono do outbox");
  else if (duties.superuser && d->where->source != NULL)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the source's login is a superuser, which no grant limits. Put a login of its own in the URL",
                         "o login da fonte é superusuário, que nenhuma permissão limita. Use um login próprio na URL");
}

/* Whether `list`, whose items are separated by ", ", has `item`. */
static bool lists(trilha_text list, trilha_text item) {
  for (size_t at = 0; at < list.size;) {
    const char *comma = memchr(list.data + at, ',', list.size - at);
    size_t size = comma == NULL ? list.size - at : (size_t)(comma - list.data) - at;
    if (trilha_text_equal((trilha_text){list.data + at, size}, item)) return true;
    at += size + 2;
  }
  return false;
}

/* --- workers -------------------------------------------------------------------------------------------------- */

typedef struct staffing {
  trilha_doctor *d;
  trilha_buffer served, known; /* destinations, separated by ", " */
} staffing;

static trilha_status note_worker(void *user, const trilha_outbox_worker *worker) {
  staffing *s = user;
  if (trilha_text_is(worker->status, "running"))
    trilha_buffer_add_format(&s->served, "%.*s, ", TEXT_ARGUMENTS(worker->destinations));
  return TRILHA_OK;
}

static bool is_declared(const trilha_doctor *d, trilha_text name) {
  size_t count = 0;
  const trilha_config_destination *declared = trilha_config_destinations(d->options->config, &count);
  for (size_t i = 0; d->where->source != NULL && i < count; i++)
    if (trilha_text_is(name, declared[i].name)) return trilha_config_destination_serves(&declared[i], d->where->source);
  return false;
}

static trilha_status check_served(void *user, const trilha_outbox_standing *standing) {
  staffing *s = user;
  trilha_doctor *d = s->d;
  int64_t lanes = standing->ready + standing->waiting + standing->leased + standing->held;
  trilha_buffer_add_format(&s->known, "%.*s, ", TEXT_ARGUMENTS(standing->destination));
  if (lists(trilha_buffer_text(&s->served), standing->destination)) return TRILHA_OK;
  if (is_declared(d, standing->destination)) {
    trilha_doctor_fix_configured(d, "serve");
  } else {
    trilha_doctor_fix(d, "worker run");
    trilha_doctor_fix_option(d, "destination", standing->destination);
    trilha_buffer_add_string(&d->fix, " --webhook URL");
  }
  if (d->options->without_lanes)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "no worker delivers to %.*s", "nenhum worker entrega para %.*s",
                         TEXT_ARGUMENTS(standing->destination));
  else
    trilha_doctor_report(d, lanes > 0 ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                         "no worker delivers to %.*s; lanes waiting: %lld",
                         "nenhum worker entrega para %.*s; faixas esperando: %lld",
                         TEXT_ARGUMENTS(standing->destination), (long long)lanes);
  return TRILHA_OK;
}

static trilha_status check_destination(void *user, const trilha_outbox_destination *destination) {
  return check_served(user, &(trilha_outbox_standing){.destination = destination->destination});
}

void trilha_doctor_workers(trilha_doctor *d) {
  const trilha_config_source *source = d->where->source;
  staffing s = {.d = d};
  trilha_error error = {0};
  trilha_buffer_init(&s.served, 0);
  trilha_buffer_init(&s.known, 0);
  trilha_status status = trilha_outbox_workers(d->outbox, note_worker, &s, &error);
  if (status == TRILHA_OK)
    status = d->options->without_lanes ? trilha_outbox_destinations(d->outbox, check_destination, &s, &error)
                                       : trilha_outbox_status(d->outbox, check_served, &s, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  for (size_t i = 0; status == TRILHA_OK && source != NULL && i < source->destination_count; i++) {
    if (lists(trilha_buffer_text(&s.known), source->destinations[i])) continue;
    trilha_doctor_fix(d, "outbox route");
    trilha_buffer_add_string(&d->fix, " PATTERN");
    trilha_doctor_add_word(&d->fix, source->destinations[i]);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "no route goes to %s. Correct the name, or add a route",
                         "nenhuma rota leva a %s. Corrija o nome ou adicione uma rota", source->destinations[i].data);
  }
  trilha_buffer_done(&s.served);
  trilha_buffer_done(&s.known);
}

/* --- lanes ---------------------------------------------------------------------------------------------------- */

typedef struct dead_lanes {
  trilha_doctor *d;
  char destinations[TRILHA_OUTBOX_DESTINATIONS_MAX][DESTINATION_SIZE];
  int64_t counts[TRILHA_OUTBOX_DESTINATIONS_MAX];
  size_t count, current;
} dead_lanes;

/* A restore is left out: its own check reports it. */
static void check_held(trilha_doctor *d, const trilha_outbox_standing *standing) {
  if (standing->held == 0 || trilha_text_is(standing->held_because, "DISPATCH_HELD")) return;
  bool paused = lists(standing->held_because, TRILHA_TEXT("DESTINATION_PAUSED"));
  bool outage = lists(standing->held_because, TRILHA_TEXT("BREAKER_OPEN"));
  const char *fix = outage ? "outbox probe" : "outbox lanes";
  trilha_doctor_fix(d, paused ? "outbox resume --reason 'pause is over'" : fix);
  trilha_doctor_fix_option(d, "destination", standing->destination);
  if (outage && !paused)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%.*s keeps failing; lanes held: %lld. `trilha outbox breakers` shows the error. Repair the "
                         "destination; a probe then resumes delivery",
                         "%.*s continua falhando; faixas retidas: %lld. `trilha outbox breakers` mostra o erro. "
                         "Repare o destino; uma sondagem então retoma a entrega",
                         TEXT_ARGUMENTS(standing->destination), (long long)standing->held);
  else
    trilha_doctor_report(d, paused ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM,
                         "lanes to %.*s that are held and not sent: %lld (%.*s)",
                         "faixas para %.*s retidas e não enviadas: %lld (%.*s)", TEXT_ARGUMENTS(standing->destination),
                         (long long)standing->held, TEXT_ARGUMENTS(standing->held_because));
}

static void check_late(trilha_doctor *d, const trilha_outbox_standing *standing) {
  int64_t head_us = 0;
  if (standing->dead + standing->held > 0 || !trilha_timestamp_parse(standing->head_at, &head_us)) return;
  long long age_s = (trilha_clock_wall_us() - head_us) / 1000000;
  if (age_s < LATE_S) return;
  trilha_doctor_fix(d, "outbox lanes");
  trilha_doctor_fix_option(d, "destination", standing->destination);
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the oldest message to %.*s has waited for %lld s. Add workers, or speed up the destination",
                       "a mensagem mais antiga para %.*s espera há %lld s. Adicione workers ou acelere o destino",
                       TEXT_ARGUMENTS(standing->destination), age_s);
}

static trilha_status check_standing(void *user, const trilha_outbox_standing *standing) {
  dead_lanes *dead = user;
  check_held(dead->d, standing);
  check_late(dead->d, standing);
  if (standing->dead == 0 || dead->count == TRILHA_OUTBOX_DESTINATIONS_MAX) return TRILHA_OK;
  snprintf(dead->destinations[dead->count], DESTINATION_SIZE, "%.*s", TEXT_ARGUMENTS(standing->destination));
  dead->counts[dead->count++] = standing->dead;
  return TRILHA_OK;
}

static trilha_status report_dead(void *user, const trilha_outbox_lane *lane) {
  dead_lanes *dead = user;
  trilha_doctor *d = dead->d;
  trilha_doctor_fix(d, "outbox retry --reason 'cause fixed' --yes");
  trilha_doctor_fix_option(d, "destination", lane->destination);
  trilha_doctor_fix_option(d, "code", lane->error_code);
  const trilha_text reason = trilha_doctor_kafka_reason(lane->error_code, lane->error_text);
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "lanes to %.*s that a dead letter blocks: %lld. The oldest failed with %.*s%s%.*s. Fix the cause and "
      "retry, or correct or discard the message",
      "faixas para %.*s bloqueadas por uma dead letter: %lld. A mais antiga falhou com %.*s%s%.*s. "
      "Corrija a causa e tente de novo, ou corrija ou descarte a mensagem",
      TEXT_ARGUMENTS(lane->destination), (long long)dead->counts[dead->current], TEXT_ARGUMENTS(lane->error_code),
      reason.size > 0 ? ": " : "", TEXT_ARGUMENTS(reason));
  return TRILHA_OK;
}

void trilha_doctor_lanes(trilha_doctor *d) {
  if (d->options->without_lanes) {
    d->reported++;
    return;
  }
  trilha_doctor_losses(d);
  dead_lanes dead = {.d = d};
  trilha_error error = {0};
  trilha_status status = trilha_outbox_status(d->outbox, check_standing, &dead, &error);
  for (; status == TRILHA_OK && dead.current < dead.count; dead.current++) {
    const trilha_outbox_lanes_filter oldest = {.destination = trilha_text_of(dead.destinations[dead.current]),
                                               .status = TRILHA_TEXT("DeadLettered"),
                                               .limit = 1};
    status = trilha_outbox_lanes(d->outbox, &oldest, report_dead, &dead, &error);
  }
  if (status == TRILHA_OK) status = trilha_doctor_kafka_lanes(d, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
}

/* --- inbox ---------------------------------------------------------------------------------------------------- */

static trilha_status report_conflict(void *user, const trilha_inbox_conflict *conflict) {
  trilha_doctor *d = user;
  trilha_doctor_fix(d, "inbox conflicts");
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "a message id came again with other content, last at %.*s, and was not applied. It was "
                       "corrected, its id was reused, or its producer was restored",
                       "um id de mensagem voltou com outro conteúdo, por último em %.*s, e não foi aplicado. Ela foi "
                       "corrigida, o id foi reutilizado ou o produtor foi restaurado",
                       TEXT_ARGUMENTS(conflict->received_at));
  return TRILHA_OK;
}

void trilha_doctor_inbox(trilha_doctor *d) {
  trilha_error error = {0};
  if (trilha_inbox_conflicts(d->outbox, &(trilha_inbox_filter){.limit = 1}, report_conflict, d, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
}
