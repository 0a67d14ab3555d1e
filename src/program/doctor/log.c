/* doctor/log: the checks of the log's consumers and dead letters. */
#include "config/declared.h"
#include "doctor/check.h"
#include "trilha/kafka.h"

enum { LATE_S = 300, STUCK_S = 60 };

void trilha_doctor_fix_by_starting(trilha_doctor *d, const trilha_consumer_state *c) {
  size_t count = 0;
  const trilha_config_consumer *declared = trilha_config_consumers(d->options->config, &count);
  trilha_doctor_fix_configured(d, "serve");
  if (strcmp(c->colonia, "kafka-forwarder") == 0) return;
  for (size_t i = 0; i < count; i++)
    if (strcmp(declared[i].colony, c->colonia) == 0) return;
  trilha_doctor_fix(d, "consume");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
  if (strncmp(c->tipo, "kafka:", 6) == 0 && c->grupo[0] != '\0')
    trilha_doctor_fix_option(d, "group", trilha_text_of(c->grupo));
  trilha_doctor_fix_option(d, "type", trilha_text_of(strncmp(c->tipo, "kafka:", 6) == 0 ? "TYPE" : c->tipo));
  trilha_buffer_add_string(&d->fix, " --exec PROGRAM");
}

static void check_cursor(trilha_doctor *d, const trilha_consumer_state *c, const trilha_consumer_details *details) {
  if (details->needs_repair) {
    trilha_doctor_fix(d, "consumers repair --reason 'cursor did not fit the log'");
    trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the cursor of %s for %s does not fit the log (%s), so its consumer does not start",
                         "o cursor de %s para %s não corresponde ao log (%s), e seu consumidor não inicia", c->colonia,
                         c->tipo, c->state);
    return;
  }
  trilha_doctor_fix(d, "consumers list");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
  if (details->running_seconds >= STUCK_S)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "a handler of %s has been running for %lld s on event %lld. Restart its process, and set a "
                         "time limit",
                         "um handler de %s executa há %lld s no evento %lld. Reinicie o processo e defina um limite de "
                         "tempo",
                         c->colonia, (long long)details->running_seconds, (long long)details->running_sequence);
  else if (details->retry_failures != 0)
    trilha_doctor_report(d, details->retry_seconds >= LATE_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                         "a handler of %s has been retrying event %lld for %lld s (failures: %lld), and later events "
                         "wait. Check what the handler depends on",
                         "um handler de %s tenta de novo o evento %lld há %lld s (falhas: %lld), e os eventos "
                         "seguintes esperam. Verifique as dependências do handler",
                         c->colonia, (long long)details->retry_sequence, (long long)details->retry_seconds,
                         (long long)details->retry_failures);
  else if (strcmp(c->state, "paused") == 0) {
    trilha_doctor_fix(d, "consumers resume --reason 'pause is over'");
    trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%s is paused; events of %s waiting: %lld",
                         "%s está pausado; eventos de %s esperando: %lld", c->colonia, c->tipo,
                         (long long)c->lag_events);
  } else if (c->holder == NULL && c->lag_events > 0) {
    trilha_doctor_fix_by_starting(d, c);
    trilha_doctor_report(d, c->lag_seconds >= LATE_S ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                         "no process consumes %s for %s; events waiting: %lld, the oldest for %lld s. Start the "
                         "consumer: it resumes at its cursor",
                         "nenhum processo consome %s para %s; eventos esperando: %lld, o mais antigo há %lld s. Inicie "
                         "o consumidor: ele retoma do cursor",
                         c->tipo, c->colonia, (long long)c->lag_events, (long long)c->lag_seconds);
  } else if (c->lag_events > 0 && c->lag_seconds >= LATE_S)
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "%s is %lld s behind on %s. Handle events in batches, or divide its types into groups",
                         "%s está %lld s atrasado em %s. Trate os eventos em lotes ou divida os tipos em grupos",
                         c->colonia, (long long)c->lag_seconds, c->tipo);
}

void trilha_doctor_cursors(trilha_doctor *d) {
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  if (trilha_consumers_list(d->log, (trilha_text){0}, &states, &error) != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  int64_t stuck_on = 0; /* each partition of a Kafka member shows its running call and its retry */
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *c = &states->items[i];
    const trilha_consumer_details *details = trilha_consumer_details_at(states, i);
    const trilha_kafka_health *health = trilha_kafka_health_at(states, i);
    if (health != NULL && health->problem != NULL) continue; /* reported with its cause */
    const int64_t held_by = details->running_seconds >= STUCK_S ? details->running_sequence : details->retry_sequence;
    if (stuck_on == 0 || stuck_on != held_by || strcmp(c->colonia, c[-1].colonia) != 0) check_cursor(d, c, details);
    stuck_on = held_by;
  }
  trilha_consumer_states_free(states);
  trilha_doctor_forwarder(d);
}

static trilha_status check_given_up(trilha_doctor *d, trilha_error *error) {
  const trilha_dead_letters_filter filter = {.status = TRILHA_TEXT("failed_permanent"), .limite = 1};
  trilha_dead_letters *letters = NULL;
  trilha_status status = trilha_dead_letters_query(d->log, &filter, &letters, error);
  if (status == TRILHA_OK && letters->count > 0) {
    const trilha_dead_letter *first = &letters->items[0];
    trilha_doctor_fix(d, "dlq retry --reason 'handler fixed'");
    trilha_buffer_add_format(&d->fix, " %lld", (long long)first->id);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "dead letter %lld of %s used up its attempts and is no longer reprocessed. `trilha dlq list "
                         "--status failed_permanent` lists all such",
                         "a dead letter %lld de %s esgotou as tentativas e não é mais reprocessada. `trilha dlq list "
                         "--status failed_permanent` lista todas",
                         (long long)first->id, first->colonia);
  }
  trilha_dead_letters_free(letters);
  return status;
}

void trilha_doctor_dead_letters(trilha_doctor *d) {
  trilha_dead_letter_statistics *counts = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_dead_letter_stats(d->log, &counts, &error);
  for (size_t i = 0; status == TRILHA_OK && i < counts->count; i++) {
    const struct trilha_dead_letter_count *colony = &counts->pendentes_por_colonia[i];
    if (colony->pendentes == 0) continue;
    trilha_doctor_fix(d, "dlq reprocess");
    trilha_doctor_fix_option(d, "colony", trilha_text_of(colony->colonia));
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "events that %s failed to handle: %lld. Read them with `trilha dlq list`, fix the handler and "
        "reprocess them",
        "eventos que %s não conseguiu tratar: %lld. Leia-os com `trilha dlq list`, corrija o handler e "
        "reprocesse-os",
        colony->colonia, (long long)colony->pendentes);
  }
  trilha_dead_letter_statistics_free(counts);
  if (status == TRILHA_OK && !d->options->quick) status = check_given_up(d, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
}
