/* doctor/kafka_consumers: checks the consumed partitions against the brokers, and looks for undelivered records. */
#include "base/position_name.h"
#include "doctor/check.h"
#include "trilha/kafka.h"

enum { QUICK_AGE_S = 15 }; /* `trilha serve` asks every 10 seconds, and `trilha status` has just done so */

static void fix_by_moving(trilha_doctor *d, const trilha_consumer_state *c) {
  trilha_doctor_fix(d, "consumers move --after start --reason 'loss accepted'");
  trilha_doctor_fix_option(d, "colony", trilha_text_of(c->colonia));
  if (c->grupo[0] != '\0') trilha_doctor_fix_option(d, "group", trilha_text_of(c->grupo));
  trilha_doctor_fix_option(d, "type", trilha_text_of(c->tipo));
}

static void check_position(trilha_doctor *d, const trilha_consumer_state *c, const trilha_kafka_health *h) {
  if (strcmp(h->problem, "KAFKA_OFFSET_LOST") == 0) {
    fix_by_moving(d, c);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%lld records of %s were deleted before %s read them. It does not read this partition (KAFKA_OFFSET_LOST). "
        "Accept the loss, and have their producer send them again. If the group no longer runs, use --after forget",
        "%lld registros de %s foram apagados antes que %s os lesse. A partição não é lida (KAFKA_OFFSET_LOST). Aceite "
        "a perda, e peça ao produtor que os envie de novo. Se o grupo não roda mais, use --after forget",
        (long long)h->lost_records, c->tipo, c->colonia);
  } else if (strcmp(h->problem, "KAFKA_OFFSET_GONE") == 0) {
    fix_by_moving(d, c);
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "%s has stopped reading %s, because its group's offset in Kafka is gone (KAFKA_OFFSET_GONE). If "
        "the topic was recreated, read it from its start. Otherwise go on with --after current",
        "%s parou de ler %s, porque o offset do seu grupo no Kafka sumiu (KAFKA_OFFSET_GONE). Se o "
        "tópico foi recriado, leia-o desde o início. Senão, continue com --after current",
        c->colonia, c->tipo);
  } else if (strcmp(h->problem, "KAFKA_PARTITION_UNREAD") == 0) {
    trilha_doctor_fix_by_starting(d, c);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%s was added, has %lld records, and is unread by %s. Start or restart the consumer",
                         "%s foi acrescentada, tem %lld registros, e %s nunca a leu. Inicie ou reinicie o consumidor",
                         c->tipo, (long long)c->lag_events, c->colonia);
  } else if (strcmp(h->problem, "COPY_HELD") == 0) {
    trilha_doctor_report_copy(d);
  } else if (strcmp(h->problem, "KAFKA_GROUP_SHARED") == 0) {
    trilha_doctor_fix_configured(d, "errors explain KAFKA_GROUP_SHARED");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%s does not read %s: a service with another store uses its consumer group. Give one of them "
                         "another kafka.consume.group_prefix",
                         "%s não lê %s: um serviço com outro armazenamento usa o seu grupo. Dê a um deles outro "
                         "kafka.consume.group_prefix",
                         c->colonia, c->tipo);
  } else {
    fix_by_moving(d, c);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%s has stopped reading %s, which no longer has the records that its position counts (%s). If "
                         "kafka.brokers is right, read the partition from its start",
                         "%s parou de ler %s, que não tem mais os registros que a sua posição conta (%s). Se "
                         "kafka.brokers está certo, leia a partição desde o início",
                         c->colonia, c->tipo, h->problem);
  }
}

static void check_waiting(trilha_doctor *d, const trilha_consumer_state *c, const trilha_kafka_health *h) {
  if (h->waiting_for != NULL) {
    trilha_doctor_fix(d, "registry apply FILE");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%lld records of %s wait in %s, because %s is not registered. Register it before retention "
                         "deletes them. `trilha kafka set-aside` lists them, and can discard them",
                         "%lld registros de %s esperam em %s, porque %s não está registrado. Registre-o antes que a "
                         "retenção os apague. `trilha kafka set-aside` os lista, e pode descartá-los",
                         (long long)h->waiting_records, c->colonia, c->tipo, h->waiting_for);
  } else if (h->waiting_records > 0) {
    trilha_doctor_fix_by_starting(d, c);
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%lld earlier records of %s are due again. A consumer of %s with their types delivers them",
        "%lld registros anteriores de %s estão pendentes. Um consumidor de %s com esses tipos os entrega",
        (long long)h->waiting_records, c->tipo, c->colonia);
  }
}

static void check_expiring(trilha_doctor *d, const trilha_consumer_state *c, const trilha_kafka_health *h) {
  const trilha_text topic = trilha_position_name_of(c->tipo).topic;
  if (c->holder == NULL && c->lag_events > 0)
    trilha_doctor_fix_by_starting(d, c);
  else
    trilha_buffer_add_format(&d->fix,
                             "kafka-configs.sh --bootstrap-server BROKER --topic %.*s --alter --add-config "
                             "retention.ms=-1,retention.bytes=-1",
                             (int)topic.size, topic.data);
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "retention will soon delete %lld records of %s that %s has not handled. Let it catch up, or "
                       "raise the topic's retention until it has",
                       "a retenção logo apagará %lld registros de %s que %s não tratou. Deixe-o recuperar o atraso, ou "
                       "aumente a retenção do tópico até lá",
                       (long long)h->expiring_records, c->tipo, c->colonia);
}

/* Returns whether it reported that the brokers did not answer, or were not asked. */
static bool check_asked(trilha_doctor *d, const trilha_consumer_state *c, const trilha_kafka_health *h,
                        bool configured) {
  const bool recent = h->checked_seconds >= 0 && h->checked_seconds < TRILHA_KAFKA_CHECK_VALID_S;
  /* Settings without the topic, and no holder: the colony no longer reads it. */
  if (h->check_code == NULL && (recent || (configured && c->holder == NULL))) return false;
  trilha_doctor_fix_configured(d, "kafka topics");
  d->about = (trilha_finding_about){.kind = "kafka_unchecked",
                                    .code = trilha_text_of(h->check_code),
                                    .cause = trilha_text_of(h->check_error),
                                    .colonia = trilha_text_of(c->colonia),
                                    .is_unknown = true};
  if (h->check_code != NULL)
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the lag and losses of %s in Kafka are unknown: %s (%s)",
                         "o atraso e as perdas de %s no Kafka são desconhecidos: %s (%s)", c->colonia,
                         d->options->may_name_places ? h->check_error : "Kafka", h->check_code);
  else
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the brokers were not asked about %s, so losses would go unnoticed. Give this command the "
                         "consumer's Kafka settings, in trilha.yaml or TRILHA_KAFKA",
                         "os brokers não foram consultados sobre %s, e perdas passariam despercebidas. Dê a este "
                         "comando a configuração Kafka do consumidor, em trilha.yaml ou TRILHA_KAFKA",
                         c->tipo);
  return true;
}

void trilha_doctor_kafka_consumers(trilha_doctor *d) {
  const char *settings = d->options->declared.kafka;
  const int64_t age_s = d->options->without_brokers ? INT32_MAX : d->options->quick ? QUICK_AGE_S : 0;
  trilha_consumer_states *states = NULL;
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (settings != NULL && d->options->log == NULL) status = trilha_set_kafka(d->log, trilha_text_of(settings), &error);
  if (status == TRILHA_OK) status = trilha_kafka_partitions(d->log, (trilha_text){0}, age_s, &states, &error);
  if (status != TRILHA_OK) {
    trilha_doctor_report_error(d, &error);
    return;
  }
  bool unasked = false;
  for (size_t i = 0; i < states->count; i++) {
    const trilha_consumer_state *c = &states->items[i];
    const trilha_kafka_health *h = states->items[i].kafka;
    if (h->problem != NULL && strcmp(c->state, "standby") != 0) check_position(d, c, h);
    check_waiting(d, c, h);
    if (h->expiring_records > 0) check_expiring(d, c, h);
    unasked = unasked || check_asked(d, c, h, settings != NULL);
  }
  if (states->count == 0) d->reported++; /* most installations have no Kafka */
  d->partitions = states;
}

/* --- set-aside records ------------------------------------------------------------------------------------------ */

enum { SET_ASIDE_ROWS = 10000 };

typedef struct tally {
  long long gone, unregistered, invalid;
} tally;

static trilha_status count_record(void *user, const trilha_kafka_set_aside *record) {
  tally *t = user;
  const bool unregistered =
      trilha_text_is(record->code, "EVENT_TYPE_NOT_FOUND") || trilha_text_is(record->code, "EVENT_TYPE_WITHOUT_SCHEMA");
  *(trilha_text_is(record->code, "KAFKA_RECORD_GONE") ? &t->gone : unregistered ? &t->unregistered : &t->invalid) += 1;
  return TRILHA_OK;
}

void trilha_doctor_set_aside(trilha_doctor *d) {
  trilha_error error = {0};
  tally t = {0};
  if (trilha_kafka_set_aside_list(d->log, NULL, SET_ASIDE_ROWS, count_record, &t, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  if (t.gone > 0) {
    trilha_doctor_fix(d, "kafka set-aside --discard --code KAFKA_RECORD_GONE --reason 'loss accepted'");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%lld records were removed from Kafka before they could be delivered. `trilha kafka "
                         "set-aside` lists them. Have their producer send them again",
                         "%lld registros foram removidos do Kafka antes de serem entregues. `trilha kafka set-aside` "
                         "os lista. Peça ao produtor que os envie de novo",
                         t.gone);
  }
  if (t.unregistered > 0) {
    trilha_doctor_fix(d, "kafka set-aside --retry --reason 'version registered'");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%lld records were set aside because their version was not registered. Register it, and retry "
                         "them before retention deletes them",
                         "%lld registros foram postos de lado porque a sua versão não estava registrada. Registre-a, e "
                         "repita-os antes que a retenção os apague",
                         t.unregistered);
  }
  if (t.invalid > 0) {
    trilha_doctor_fix(d, "kafka set-aside");
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%lld records that are not valid events were set aside. Fix the cause and add --retry, or add "
        "--discard",
        "%lld registros que não são eventos válidos foram postos de lado. Corrija a causa e acrescente "
        "--retry, ou acrescente --discard",
        t.invalid);
  }
  d->reported++; /* most installations have no Kafka, so finding none is not reported */
}
