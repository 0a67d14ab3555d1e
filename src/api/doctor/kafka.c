/* doctor/kafka: checks the configured topics on the cluster. */
#include "trilha/kafka.h"
#include "doctor/check.h"
#include "kafka/client.h"

enum { LARGEST_RECORD_BYTES = 2 << 20, SAFE_REPLICAS = 3 };

static void set_command(trilha_doctor *d, const char *tool, const char *topic, const char *arguments) {
  trilha_buffer_add_format(&d->fix, "kafka-%s.sh --bootstrap-server BROKER --topic %s %s", tool, topic, arguments);
}

static void check_replication(trilha_doctor *d, const trilha_kafka_topic *t) {
  if (t->insync_replicas < t->min_insync_replicas || t->insync_replicas < t->replicas) {
    set_command(d, "topics", t->name, "--describe");
    trilha_doctor_report(
        d, t->insync_replicas < t->min_insync_replicas ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
        "a partition of %s has %lld of %lld replicas in sync, and writes need %lld",
        "uma partição de %s tem %lld de %lld réplicas em sincronia, e as escritas exigem %lld", t->name,
        (long long)t->insync_replicas, (long long)t->replicas, (long long)t->min_insync_replicas);
  } else if (t->replicas < SAFE_REPLICAS || t->min_insync_replicas == 1) {
    set_command(d, t->replicas < SAFE_REPLICAS ? "topics" : "configs", t->name,
                t->replicas < SAFE_REPLICAS ? "--describe" : "--alter --add-config min.insync.replicas=2");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "%s has replication factor %lld and min.insync.replicas %lld. Losing one broker can lose "
                         "acknowledged events or stop writes. Production needs 3 and 2",
                         "%s tem fator de replicação %lld e min.insync.replicas %lld. Perder um broker pode perder "
                         "eventos confirmados ou parar as escritas. Produção precisa de 3 e 2",
                         t->name, (long long)t->replicas, (long long)t->min_insync_replicas);
  }
}

static void check_partitions(trilha_doctor *d, const trilha_kafka_topic *t) {
  if (t->partitions == (t->declared_partitions != 0 ? t->declared_partitions : TRILHA_KAFKA_PARTITIONS_DEFAULT)) return;
  trilha_doctor_fix_configured(d, "kafka lag");
  if (t->declared_partitions == 0) /* a service that only consumes the topic need not declare them */
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "set `partitions: %lld` for %s. Without it, producers expect %d and hold its messages",
                         "defina `partitions: %lld` para %s. Sem isso, os produtores esperam %d e retêm suas mensagens",
                         (long long)t->partitions, t->name, TRILHA_KAFKA_PARTITIONS_DEFAULT);
  else
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%s has %lld partitions and the settings declare %lld, so producers hold. Change the setting "
                         "when its consumers have caught up",
                         "%s tem %lld partições e a configuração declara %lld, então os produtores esperam. Mude a "
                         "configuração quando os consumidores estiverem em dia",
                         t->name, (long long)t->partitions, (long long)t->declared_partitions);
}

static void report_compacted(trilha_doctor *d, const char *topic) {
  set_command(d, "configs", topic, "--alter --add-config cleanup.policy=delete");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%s is compacted, which deletes all but one event of each key. Producers hold its messages, "
                       "unless its entry has `compacted: true`",
                       "%s é compactado, o que apaga todos os eventos de cada chave menos um. Os produtores retêm suas "
                       "mensagens, a menos que sua entrada tenha `compacted: true`",
                       topic);
}

static trilha_status check_topic(void *user, const trilha_kafka_topic *t) {
  trilha_doctor *d = user;
  if (t->partitions == 0) {
    trilha_doctor_fix_configured(d, "kafka topics --create");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "the topic %s does not exist, or this login may not see it",
                         "o tópico %s não existe, ou este login não pode vê-lo", t->name);
    return TRILHA_OK;
  }
  check_partitions(d, t);
  check_replication(d, t);
  if (t->max_message_bytes != 0 && t->max_message_bytes < LARGEST_RECORD_BYTES) {
    set_command(d, "configs", t->name, "--alter --add-config max.message.bytes=4194304");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%s takes records of %lld bytes, too few for the largest event",
                         "%s aceita registros de %lld bytes, pouco para o maior evento", t->name,
                         (long long)t->max_message_bytes);
  }
  if (t->compacted && !t->declared_compacted) report_compacted(d, t->name);
  return TRILHA_OK;
}

static void check_library(trilha_doctor *d) {
  const char *version = trilha_kafka_crashing_version();
  if (version == NULL) return;
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "librdkafka %s can crash a running consumer whose topic is recreated, as can every version from "
                       "2.4 to 2.9. Install 2.10 or later",
                       "a librdkafka %s pode derrubar um consumidor cujo tópico é recriado, como toda versão da 2.4 à "
                       "2.9. Instale a 2.10 ou posterior",
                       version);
}

static bool checks_topics(const trilha_doctor *d) {
  return d->options->declared.kafka != NULL && !d->options->quick;
}

void trilha_doctor_kafka(trilha_doctor *d) {
  const char *settings = d->options->declared.kafka;
  trilha_error error = {0};
  if (!checks_topics(d)) {
    d->reported++;
    return;
  }
  check_library(d);
  if (trilha_kafka_topics(trilha_text_of(settings), false, check_topic, d, &error) == TRILHA_OK) return;
  trilha_doctor_fix_configured(d, "kafka topics");
  trilha_doctor_report_error(d, &error);
}

static trilha_status visit_compacted(void *user, const char *topic) {
  if (!checks_topics(user)) report_compacted(user, topic);
  return TRILHA_OK;
}

/* A full check has reported these topics already, and only refreshes the stored answer here. */
void trilha_doctor_compacted_topics(trilha_doctor *d) {
  const int64_t age_s = d->options->without_brokers ? -1 : d->options->quick ? TRILHA_KAFKA_CHECK_VALID_S : 0;
  trilha_error error = {0};
  if (trilha_kafka_compacted_topics(d->log, age_s, visit_compacted, d, &error) != TRILHA_OK)
    trilha_doctor_report_error(d, &error);
  d->reported++; /* most installations have no Kafka */
}
