/* doctor/consumers: the checks of the log's consumers: those that have cursors, and those that the file declares. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "doctor/check.h"
#include "doctor/example.h"
#include "os/os.h"
#include "trilha/audit.h"
#include "trilha/browse.h"
#include "trilha/kafka.h"
#include "trilha/registry.h"
#include "trilha/subject.h"

enum {
  LATE_S = 300,
  STALLED_S = 25, /* without a handler call; longer than a lease, so that a takeover is no stall */
  STUCK_S = 60    /* of a handler call, unless its time limit is longer */
};

static bool is_kafka(const trilha_consumer_state *c) {
  return c->kafka != NULL;
}

static bool is_forwarder(const trilha_consumer_state *c) {
  return strcmp(c->colonia, "kafka-forwarder") == 0;
}

/* NULL: the file declares no consumer for this cursor. */
static const trilha_doctor_consumer *declared_for(const trilha_doctor *d, const trilha_consumer_state *c) {
  const trilha_doctor_declared *declared = &d->options->declared;
  for (size_t i = 0; i < declared->consumer_count; i++) {
    const trilha_doctor_consumer *consumer = &declared->consumers[i];
    if (strcmp(consumer->colony, c->colonia) != 0) continue;
    if (is_kafka(c) && strcmp(consumer->group == NULL ? "" : consumer->group, c->grupo) == 0) return consumer;
    for (size_t k = 0; k < consumer->type_count; k++)
      if (strcmp(consumer->types[k], c->tipo) == 0) return consumer;
  }
  return NULL;
}

static const trilha_instance_part *part_of(const trilha_doctor *d, const trilha_doctor_consumer *consumer) {
  return consumer == NULL ? NULL : trilha_instances_part(d->instances, "consumer", consumer->colony, consumer->group);
}

static void begin_consume(trilha_doctor *d, const trilha_consumer_state *c) {
  trilha_doctor_fix(d, "consume");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
  if (c->grupo[0] != '\0') trilha_doctor_fix_option(d, "group", trilha_text_of(c->grupo));
}

/* Where handlers are not programs, only its application can start a consumer. */
static void end_consume(trilha_doctor *d) {
  if (trilha_os_has.services && d->options->advice.host == TRILHA_HOST_PROGRAM)
    trilha_buffer_add_string(&d->fix, " --exec PROGRAM");
  else
    trilha_doctor_fix(d, "consumers list");
}

void trilha_doctor_fix_by_starting(trilha_doctor *d, const trilha_consumer_state *c) {
  if (is_forwarder(c) || declared_for(d, c) != NULL) {
    (void)trilha_doctor_fix_by_serving(d);
    return;
  }
  begin_consume(d, c);
  trilha_doctor_fix_option(d, "type", trilha_text_of(is_kafka(c) ? "TYPE" : c->tipo));
  end_consume(d);
}

/* --- cursors -------------------------------------------------------------------------------------------------- */

typedef enum condition {
  FINE,
  INVALID,
  STUCK,
  RETRYING,
  PAUSED,
  STOPPED,
  BEHIND,
  PATTERN,
  WINDOW_FULL,
  STALLED,
  COPY_HELD,
  STANDING_BY
} condition;

/* The cursors of one consumer that are in the same condition. They make one finding. */
typedef struct trouble {
  condition condition;
  const trilha_consumer_state *first;
  int64_t cursors, lag_events, lag_seconds;
  int64_t due_seconds; /* a partition counts only while it is stalled */
} trouble;

/* While all calls are busy, a full window is only a backlog. */
static bool window_blocks(const trilha_consumer_state *c) {
  return c->window > 0 && c->window_used >= c->window && c->in_flight < c->concurrency;
}

static int64_t stuck_after_s(const trilha_doctor *d, const trilha_consumer_state *c) {
  const trilha_doctor_consumer *declared = declared_for(d, c);
  const int64_t limit_s = (declared != NULL ? declared->timeout_ms : c->time_limit_ms) / 1000 + TRILHA_DOCTOR_GRACE_S;
  return limit_s > STUCK_S ? limit_s : STUCK_S;
}

static const trilha_instance_part *part_for(const trilha_doctor *d, const trilha_consumer_state *c) {
  return is_forwarder(c) ? trilha_instances_part(d->instances, "kafka", "forward", NULL)
                         : part_of(d, declared_for(d, c));
}

static trilha_status note_recent(void *found, const trilha_dead_letter_group *group) {
  *(bool *)found |= trilha_doctor_age_s(group->last_at) < STALLED_S;
  return TRILHA_OK;
}

static bool restarts(const trilha_doctor *d, const trilha_consumer_state *c) {
  const trilha_instance_part *part = part_for(d, c);
  return part != NULL && part->retried.at != NULL && trilha_doctor_age_s(trilha_text_of(part->retried.at)) < STALLED_S;
}

/* A member serves its partitions in turn, so work on any of them counts. Work in the rest of the group counts only
 * during a rebalance: just after the partition changed hands, or while it waits for a call that began before that. */
static bool partition_is_stalled(const trilha_doctor *d, const trilha_consumer_states *states, size_t i) {
  const trilha_consumer_state *c = &states->items[i];
  const trilha_kafka_health *own = c->kafka;
  if (own->due_seconds < STALLED_S) return false;
  /* A member that has not recorded its time limit cannot be judged. */
  if (c->holder != NULL && c->time_limit_ms < 0) return false;
  const int64_t written_s = trilha_doctor_age_s(trilha_text_of(c->updated_at));
  for (size_t k = 0; k < states->count; k++) {
    const trilha_consumer_state *other = &states->items[k];
    const trilha_kafka_health *health = other->kafka;
    if (health == NULL || strcmp(other->colonia, c->colonia) != 0 || strcmp(other->grupo, c->grupo) != 0) continue;
    const bool works = other->running_sequence != 0 || other->retry_failures > 0 || health->moved_seconds < STALLED_S;
    const bool same_member = trilha_text_equal(trilha_text_of(c->holder), trilha_text_of(other->holder));
    const bool rebalances = written_s < STALLED_S + (c->holder == NULL ? other->running_seconds : 0);
    if (works && (same_member || rebalances)) return false;
  }
  return true;
}

/* Events are due, and the consumer has no call under way, has moved no cursor and has written no dead letter. Its calls
 * show only from its first renewal on, which one that keeps restarting after an error never reaches. */
static bool is_stalled(const trilha_doctor *d, const trilha_consumer_states *states, size_t i) {
  const trilha_consumer_state *c = &states->items[i];
  if (c->kafka != NULL) return partition_is_stalled(d, states, i);
  if (c->lag_events <= 0 || c->lag_seconds < STALLED_S) return false;
  if (c->time_limit_ms < 0 && !restarts(d, c)) return false;
  bool moves = false;
  for (size_t k = 0; k < states->count; k++) {
    const trilha_consumer_state *other = &states->items[k];
    if (strcmp(other->colonia, c->colonia) != 0 || strcmp(other->grupo, c->grupo) != 0) continue;
    moves |= other->running_sequence != 0 || other->in_flight > 0 || other->retry_failures > 0 ||
             trilha_doctor_age_s(trilha_text_of(other->updated_at)) < STALLED_S;
  }
  const trilha_dead_letter_groups_filter colony = {.colonia = trilha_text_of(c->colonia)};
  if (!moves) (void)!trilha_dead_letter_groups(d->log, &colony, note_recent, &moves, NULL);
  return !moves;
}

static condition condition_of(const trilha_doctor *d, const trilha_consumer_states *states, size_t i) {
  const trilha_consumer_state *c = &states->items[i];
  const trilha_kafka_health *health = c->kafka;
  if (strcmp(c->state, "standby") == 0) return STANDING_BY;
  if (health != NULL && health->problem != NULL) return FINE; /* reported with its cause */
  if (c->needs_repair) return INVALID;
  if (c->running_seconds >= stuck_after_s(d, c)) return STUCK;
  if (c->retry_failures != 0) return RETRYING;
  if (strcmp(c->state, "paused") == 0) return PAUSED;
  if (strcmp(c->state, "held") == 0) return c->holder == NULL ? COPY_HELD : FINE; /* a restore is reported */
  /* Failing brokers are reported. They cost a running member its partitions, so it would look stopped. */
  if (health != NULL && health->check_code != NULL) return FINE;
  if (c->holder == NULL && c->lag_events > 0 && (health == NULL || health->members == 0)) return STOPPED;
  if (window_blocks(c) && c->oldest_unfinished_seconds >= STUCK_S) return WINDOW_FULL;
  if (is_stalled(d, states, i)) return STALLED;
  if (c->lag_events > 0 && c->lag_seconds >= LATE_S) return BEHIND;
  const char *star = strrchr(c->tipo, '*');
  return c->holder != NULL && star != NULL && star[1] == '\0' ? PATTERN : FINE;
}

/* A pause and a repair apply to the whole colony. */
static bool belongs_to(const trilha_doctor *d, const trouble *t, condition what, const trilha_consumer_state *c) {
  if (t->condition != what || strcmp(t->first->colonia, c->colonia) != 0) return false;
  if (what == PAUSED || what == INVALID) return true;
  return strcmp(t->first->grupo, c->grupo) == 0 && (what != STOPPED || declared_for(d, t->first) == declared_for(d, c));
}

static void name_types(const trouble *t, trilha_buffer *out) {
  trilha_buffer_add_string(out, t->first->tipo);
  if (t->cursors > 1) trilha_buffer_add_format(out, " (+%lld)", (long long)t->cursors - 1);
}

static void add_waiting(trilha_doctor *d, const trouble *t) {
  trilha_doctor_evidence(d, "%lld {event has waited|events wait, the oldest} for %lld s",
                         "%lld {evento espera|eventos esperam, o mais antigo} há %lld s", (long long)t->lag_events,
                         (long long)t->lag_seconds);
}

typedef enum resumed { NOT_LATELY, JUST_NOW, CANNOT_TELL } resumed;

/* The age of events that waited during a pause says nothing about their consumer. Only operators read the trail. */
static resumed when_resumed(const trilha_doctor *d, const trilha_consumer_state *c) {
  char from[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_clock_wall_us() - INT64_C(1000000) * STALLED_S, from);
  const trilha_audit_filter filter = {.action = TRILHA_TEXT("trilha.consumer.resumed"),
                                      .entity_id = trilha_text_of(c->colonia),
                                      .from = trilha_text_of(from),
                                      .limite = 1};
  trilha_audit_records *records = NULL;
  if (trilha_audit_list(d->log, &filter, &records, NULL) != TRILHA_OK) return CANNOT_TELL;
  const resumed when = records->count > 0 ? JUST_NOW : NOT_LATELY;
  trilha_audit_records_free(records);
  return when;
}

/* Unless it `runs`, it is reported only if a blocker explains why it has lost its lease. */
static bool report_stalled(trilha_doctor *d, const trouble *t, const char *types, bool runs) {
  const trilha_stall stall = {.part = part_for(d, t->first), .seconds = t->lag_seconds};
  if (stall.part == NULL) trilha_doctor_try_disk(d);
  if (d->write_error.status != TRILHA_OK) d->about.code = trilha_text_of(d->write_error.code);
  if (runs || d->write_error.status != TRILHA_OK)
    trilha_doctor_explain(d, stall);
  else if (!trilha_doctor_explain_by_blocker(d, stall))
    return false;
  d->about.kind = "consumer_stalled";
  /* Without a lease and without evidence, it may just have been resumed. */
  const bool may_be_starting = t->condition == STOPPED && d->fix.size == 0 && t->lag_seconds < LATE_S &&
                               when_resumed(d, t->first) == CANNOT_TELL;
  trilha_doctor_report(d, may_be_starting ? TRILHA_FINDING_WARNING : TRILHA_FINDING_PROBLEM, "%s is stalled on %s",
                       "%s está travado em %s", t->first->colonia, types);
  return true;
}

static void report_undeclared(trilha_doctor *d, const trilha_consumer_states *states, const trouble *t,
                              const char *types) {
  const trilha_consumer_state *c = t->first;
  TRILHA_BUFFER_SCOPED retire = {0};
  bool whole = true; /* no cursor of the colony is in use */
  begin_consume(d, c);
  trilha_doctor_add_word(&retire, trilha_text_of(c->colonia));
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *other = &states->items[i];
    if (strcmp(other->colonia, c->colonia) != 0) continue;
    if (other->holder != NULL || declared_for(d, other) != NULL)
      whole = false;
    else if (!is_kafka(other) && strcmp(other->grupo, c->grupo) == 0)
      trilha_doctor_fix_option(d, "type", trilha_text_of(other->tipo));
  }
  if (is_kafka(c)) trilha_buffer_add_string(&d->fix, " --type TYPE");
  end_consume(d);
  if (whole) {
    d->about.actions = TRILHA_ACTION_RETIRE_CONSUMER;
  } else {
    trilha_buffer_add_string(&retire, " --type");
    trilha_doctor_add_word(&retire, trilha_text_of(c->tipo));
  }
  trilha_doctor_evidence(
      d, "If its process still exists, it hangs or cannot write to the database: read its log first",
      "Se o processo ainda existe, ele travou ou não consegue gravar no banco: leia antes o log dele");
  trilha_doctor_extra(d, TRILHA_EXTRA_COMMANDS,
                      "If it is gone for good, run `trilha consumers retire%s --reason retired --yes`",
                      "Se ele não existe mais, execute `trilha consumers retire%s --reason aposentado --yes`",
                      trilha_buffer_text(&retire).data);
  trilha_doctor_report(d, t->due_seconds >= STALLED_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "no process consumes %s for %s. Start the consumer: it resumes at its cursor",
                       "nenhum processo consome %s para %s. Inicie o consumidor: ele retoma do cursor", types,
                       c->colonia);
}

static void report_stopped(trilha_doctor *d, const trilha_consumer_states *states, const trouble *t,
                           const char *types) {
  const trilha_consumer_state *c = t->first;
  const trilha_doctor_consumer *declared = declared_for(d, c);
  const trilha_instance_part *part = part_for(d, c);
  const bool is_declared = declared != NULL || is_forwarder(c);
  /* A failing part is reported with its cause. */
  if (is_declared && ((part != NULL && part->failing) || trilha_instances_settling(d->instances, part))) return;
  /* One that runs is between two leases, and starting it cannot help. */
  const bool rejoins =
      is_kafka(c) && t->due_seconds >= STALLED_S && trilha_doctor_age_s(trilha_text_of(c->updated_at)) < STALLED_S;
  const bool runs = part != NULL ? !trilha_instance_part_ended(part) : rejoins;
  if ((runs || d->write_error.status != TRILHA_OK) && t->due_seconds < STALLED_S) return;
  /* A handover during a backlog. */
  if (runs && !is_kafka(c) && trilha_doctor_age_s(trilha_text_of(c->updated_at)) < STALLED_S) return;
  if (t->due_seconds >= STALLED_S && when_resumed(d, c) == JUST_NOW) return;
  add_waiting(d, t);
  if (t->due_seconds >= STALLED_S && report_stalled(d, t, types, runs)) return;
  if (!is_declared) {
    report_undeclared(d, states, t, types);
    return;
  }
  if (trilha_instance_part_ended(part))
    trilha_doctor_fix_by_part(d, part);
  else
    (void)trilha_doctor_fix_by_serving(d);
  trilha_doctor_report(d, t->due_seconds >= STALLED_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "no process consumes %s for %s. Start the "
                       "consumer: it resumes at its cursor",
                       "nenhum processo consome %s para %s. Inicie "
                       "o consumidor: ele retoma do cursor",
                       types, c->colonia);
}

static void report_retry(trilha_doctor *d, const trouble *t) {
  const trilha_consumer_state *c = t->first;
  const trilha_finding_level level = c->retry_seconds >= STALLED_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING;
  const char *colony = t->first->colonia;
  const long long event = c->retry_sequence, seconds = c->retry_seconds, failures = c->retry_failures;
  d->about.cause = trilha_text_of(c->retry_error);
  d->about.error_class = c->retry_cause.error_class;
  d->about.error_location = c->retry_cause.location;
  trilha_doctor_add_thrower(d);
  if (window_blocks(c))
    trilha_doctor_report(d, level,
                         "a handler of %s has been retrying event %lld for %lld s (failures: %lld). The window is "
                         "full, so all keys wait. Check what the handler depends on",
                         "um handler de %s tenta de novo o evento %lld há %lld s (falhas: %lld). A janela está cheia, "
                         "então todas as chaves esperam. Verifique as dependências do handler",
                         colony, event, seconds, failures);
  else if (c->concurrency > 1)
    trilha_doctor_report(d, level,
                         "a handler of %s has been retrying event %lld for %lld s (failures: %lld). Later events of "
                         "its key wait. Check what the handler depends on",
                         "um handler de %s tenta de novo o evento %lld há %lld s (falhas: %lld). Os eventos seguintes "
                         "da sua chave esperam. Verifique as dependências do handler",
                         colony, event, seconds, failures);
  else
    trilha_doctor_report(d, level,
                         "a handler of %s has been retrying event %lld for %lld s (failures: %lld). Later events wait. "
                         "Check what the handler depends on",
                         "um handler de %s tenta de novo o evento %lld há %lld s (falhas: %lld). Os eventos seguintes "
                         "esperam. Verifique as dependências do handler",
                         colony, event, seconds, failures);
}

static void report_behind(trilha_doctor *d, const trouble *t, const char *types) {
  const trilha_consumer_state *c = t->first;
  if (c->concurrency > 1)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "%s is %lld s behind on %s, with %lld of %lld calls busy. If all are busy, raise its "
                         "concurrency; otherwise a few keys have most of the events",
                         "%s está %lld s atrasado em %s, com %lld de %lld chamadas ocupadas. Se todas estão ocupadas, "
                         "aumente a concorrência; senão, poucas chaves têm a maioria dos eventos",
                         t->first->colonia, (long long)t->lag_seconds, types, (long long)c->in_flight,
                         (long long)c->concurrency);
  else
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "%s is %lld s behind on %s. Handle events concurrently or in batches, or divide its types "
                         "into groups",
                         "%s está %lld s atrasado em %s. Trate os eventos com concorrência ou em lotes, ou divida os "
                         "tipos em grupos",
                         t->first->colonia, (long long)t->lag_seconds, types);
}

/* Events wait only if the group also has a type that the other reader lacks. */
static void report_standby(trilha_doctor *d, const trouble *t, const char *types) {
  const trilha_consumer_state *c = t->first;
  const bool has_unread_type = is_kafka(c) && c->kafka->problem != NULL;
  if (has_unread_type)
    trilha_doctor_evidence(d, "Nobody reads its other types meanwhile",
                           "Ninguém lê os seus outros tipos enquanto isso");
  trilha_doctor_report(
      d, has_unread_type && t->lag_seconds >= STALLED_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
      "the group '%s' of %s stands by for %s, until the colony's previous reader of its types stops. If both need "
      "every event, give each its own colony. If it was rolled back, retire it",
      "o grupo '%s' de %s aguarda para ler %s, até que o leitor anterior dos seus tipos na colônia pare. Se os dois "
      "precisam de todos os eventos, dê a cada um a sua colônia. Se ele foi revertido, aposente-o",
      c->grupo, c->colonia, types);
}

static void report_handler(trilha_doctor *d, const trouble *t) {
  const trilha_consumer_state *c = t->first;
  if (t->condition == WINDOW_FULL)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the window of %s is full behind event %lld, so one key delays all others. Speed up that "
                         "key's events, or widen the window",
                         "a janela de %s está cheia atrás do evento %lld, e uma chave atrasa todas as outras. Acelere "
                         "os eventos dessa chave ou amplie a janela",
                         t->first->colonia, (long long)c->oldest_unfinished);
  else if (t->condition == STUCK && trilha_doctor_explain_by_blocker(d, (trilha_stall){.seconds = c->running_seconds}))
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "a handler of %s has been running for %lld s on event %lld",
                         "um handler de %s executa há %lld s no evento %lld", t->first->colonia,
                         (long long)c->running_seconds, (long long)c->running_sequence);
  else if (t->condition == STUCK)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "a handler of %s has been running for %lld s on event %lld. Restart its process, and set a "
                         "time limit",
                         "um handler de %s executa há %lld s no evento %lld. Reinicie o processo e defina um limite de "
                         "tempo",
                         t->first->colonia, (long long)c->running_seconds, (long long)c->running_sequence);
  else
    report_retry(d, t);
}

static void report_trouble(trilha_doctor *d, const trilha_consumer_states *states, const trouble *t) {
  static const char *const kinds[] = {NULL,
                                      "cursor_invalid",
                                      "handler_stuck",
                                      "consumer_retrying",
                                      "consumer_paused",
                                      "consumer_stopped",
                                      "consumer_behind",
                                      "type_unknown",
                                      "window_full",
                                      "consumer_stalled",
                                      "consumer_held",
                                      "consumer_standby"};
  const trilha_consumer_state *c = t->first;
  TRILHA_BUFFER_SCOPED named = {0};
  name_types(t, &named);
  const char *types = trilha_buffer_text(&named).data;
  d->about = (trilha_finding_about){.kind = kinds[t->condition],
                                    .colonia = trilha_text_of(c->colonia),
                                    .count = t->condition == INVALID ? t->cursors : t->lag_events};
  trilha_doctor_fix(d, t->condition == INVALID  ? "consumers repair --reason 'cursor did not fit the log'"
                       : t->condition == PAUSED ? "consumers resume --reason 'pause is over'"
                                                : "consumers list");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
  if (t->condition == INVALID) {
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM, "the cursor of %s for %s does not fit the log (%s), so its consumer does not start",
        "o cursor de %s para %s não corresponde ao log (%s), e seu consumidor não inicia", c->colonia, types, c->state);
  } else if (t->condition == PAUSED) {
    d->about.cause = trilha_text_of(t->first->pause_reason);
    d->about.since = trilha_text_of(t->first->paused_at);
    d->about.actions = TRILHA_ACTION_RESUME_CONSUMER;
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%s is paused. %lld {event|events} of %s {is|are} waiting. Resume it when the pause is over",
        "%s está pausado. %lld {evento|eventos} de %s {espera|esperam}. Retome-o quando a pausa terminar", c->colonia,
        (long long)t->lag_events, types);
  } else if (t->condition == COPY_HELD) {
    trilha_doctor_report_copy(d);
  } else if (t->condition == STANDING_BY) {
    report_standby(d, t, types);
  } else if (t->condition == STOPPED) {
    report_stopped(d, states, t, types);
  } else if (t->condition == STALLED) {
    if (is_kafka(c) && when_resumed(d, c) == JUST_NOW) return;
    add_waiting(d, t);
    (void)report_stalled(d, t, types, true);
  } else if (t->condition == BEHIND) {
    report_behind(d, t, types);
  } else if (t->condition == PATTERN) {
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING, "%s consumes %s, but a consumer's types are names and not patterns. List each type",
        "%s consome %s, mas os tipos de um consumidor são nomes, não padrões. Liste cada tipo", c->colonia, types);
  } else {
    report_handler(d, t);
  }
}

static size_t gather(const trilha_doctor *d, const trilha_consumer_states *states, trouble *troubles, size_t count) {
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *c = &states->items[i];
    if (c->kafka != NULL && d->partitions != NULL && states != d->partitions) continue;
    const condition what = condition_of(d, states, i);
    if (what == FINE) continue;
    trouble *t = troubles;
    while (t < troubles + count && !belongs_to(d, t, what, c)) t++;
    if (t == troubles + count) troubles[count++] = (trouble){what, c};
    t->cursors++;
    if (c->lag_events > 0) t->lag_events += c->lag_events;
    if (c->lag_seconds > t->lag_seconds) t->lag_seconds = c->lag_seconds;
    const trilha_kafka_health *health = c->kafka;
    const int64_t due_s = health == NULL                       ? c->lag_seconds
                          : partition_is_stalled(d, states, i) ? health->due_seconds
                                                               : 0;
    /* A scheduled job is not late between two runs. */
    const bool between_runs = c->ran_once && part_for(d, c) == NULL && due_s < LATE_S;
    if (due_s > t->due_seconds && !between_runs) t->due_seconds = due_s;
  }
  return count;
}

void trilha_doctor_cursors(trilha_doctor *d) {
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  if (trilha_consumers_list(d->log, (trilha_text){0}, &states, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  trouble *troubles = calloc(states->count + (d->partitions == NULL ? 0 : d->partitions->count) + 1, sizeof *troubles);
  size_t count = troubles == NULL ? 0 : gather(d, states, troubles, 0);
  if (troubles != NULL && d->partitions != NULL) count = gather(d, d->partitions, troubles, count);
  trilha_doctor_forwarder(d);
  const bool is_held = d->reported > 0; /* then that finding has the cause of its stall */
  if (states->count > 0) trilha_doctor_crashed_events(d);
  for (const trouble *t = troubles; t != NULL && t < troubles + count; t++)
    if (!is_held || t->condition != STALLED || !is_forwarder(t->first)) report_trouble(d, states, t);
  trilha_doctor_clear_fix(d);
  d->about = (trilha_finding_about){0};
  if (troubles == NULL && trilha_error_no_memory(&error) != TRILHA_OK) trilha_doctor_report_error(d, &error);
  free(troubles);
  trilha_consumer_states_free(states);
}

/* --- declared consumers --------------------------------------------------------------------------------------- */

typedef struct presence {
  const char *without_cursor; /* the first such type; NULL: each has one */
  bool runs;
  bool is_reported; /* by the check of the cursors */
} presence;

static presence presence_of(const trilha_doctor *d, const trilha_consumer_states *states,
                            const trilha_doctor_consumer *consumer) {
  presence p = {0};
  for (size_t k = 0; k < consumer->type_count; k++) {
    const bool from_kafka =
        trilha_kafka_feeds(d->log, trilha_text_of(consumer->colony), trilha_text_of(consumer->types[k]));
    bool found = false;
    for (size_t i = 0; i < states->count; i++) {
      const trilha_consumer_state *c = &states->items[i];
      if (strcmp(c->colonia, consumer->colony) != 0) continue;
      if (from_kafka ? !is_kafka(c) : strcmp(c->tipo, consumer->types[k]) != 0) continue;
      found = true;
      p.runs |= c->holder != NULL;
      p.is_reported |= condition_of(d, states, i) != FINE || strcmp(c->state, "held") == 0;
    }
    if (!found && !from_kafka && p.without_cursor == NULL) p.without_cursor = consumer->types[k];
  }
  return p;
}

static void check_runs(trilha_doctor *d, const trilha_consumer_states *states, const trilha_doctor_consumer *consumer) {
  const trilha_instance_part *part = part_of(d, consumer);
  const presence p = presence_of(d, states, consumer);
  if (trilha_instances_settling(d->instances, part)) return;
  if (d->write_error.status != TRILHA_OK) return; /* no lease can be stored, and that is reported */
  if (part != NULL && (part->failing || trilha_instance_part_ended(part))) return; /* the part is reported */
  if (p.without_cursor == NULL && (p.runs || p.is_reported || part != NULL)) return;
  d->about = (trilha_finding_about){.kind = "consumer_not_running", .colonia = trilha_text_of(consumer->colony)};
  const bool serves = trilha_doctor_fix_by_serving(d);
  if (p.without_cursor == NULL || consumer->from_start)
    trilha_doctor_report(
        d, serves ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
        "the file declares the consumer %s, but it does not run as declared. Start or reload the service",
        "o arquivo declara o consumidor %s, mas ele não roda como declarado. Inicie ou recarregue o "
        "serviço",
        consumer->colony);
  else
    trilha_doctor_report(
        d, serves ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
        "the file declares the consumer %s, but it has never run for %s. It starts at the end of the "
        "log, so it misses what is published until then, unless you set `from: start`. Start or reload "
        "the service",
        "o arquivo declara o consumidor %s, mas ele nunca rodou para %s. Ele começa no fim do log, e "
        "perde o que for publicado até lá, salvo com `from: start`. Inicie ou recarregue o serviço",
        consumer->colony, p.without_cursor);
}

/* A type may be registered later, but a misspelt one never gets an event. Reports the first. */
static trilha_status check_types(trilha_doctor *d, const trilha_doctor_consumer *consumer, trilha_error *error) {
  for (size_t i = 0; i < consumer->type_count; i++) {
    const trilha_text colony = trilha_text_of(consumer->colony), type = trilha_text_of(consumer->types[i]);
    bool known = false;
    if (trilha_text_is(type, TRILHA_TOMBSTONE_TYPE) || trilha_kafka_feeds(d->log, colony, type)) continue;
    const trilha_status status = trilha_registry_has_type(d->log, type, &known, error);
    if (status != TRILHA_OK) return status;
    if (known) continue;
    d->about = (trilha_finding_about){.kind = "type_unknown", .colonia = colony};
    trilha_doctor_fix(d, "registry list");
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%s consumes %s, which is not registered and so has no events. Correct the name, or register it",
        "%s consome %s, que não está registrado e portanto não tem eventos. Corrija o nome ou "
        "registre-o",
        consumer->colony, type.data);
    break;
  }
  return TRILHA_OK;
}

void trilha_doctor_declared_consumers(trilha_doctor *d) {
  const trilha_doctor_declared *declared = &d->options->declared;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  if (declared->consumer_count == 0) {
    d->reported++;
    return;
  }
  trilha_status status = trilha_consumers_list(d->log, (trilha_text){0}, &states, &error);
  for (size_t i = 0; status == TRILHA_OK && i < declared->consumer_count; i++) {
    check_runs(d, states, &declared->consumers[i]);
    status = check_types(d, &declared->consumers[i], &error);
  }
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  trilha_consumer_states_free(states);
}
