/* transport/kafka/link: an idempotent producer with acks=all, for the outbox and the forwarder. Room: transport/kafka.
 *
 * librdkafka retries without a time limit. After any failure the owner disconnects, which reports every open record,
 * and connects again: a producer that had a fatal error cannot be used, and a record that timed out must not linger.
 * One thread uses it at a time. */
#ifndef TRILHA_TRANSPORT_KAFKA_LINK_H
#define TRILHA_TRANSPORT_KAFKA_LINK_H

#include "transport/kafka/client.h"
#include "transport/kafka/record.h"

/* The owner's note of one record; it must stay in place until its report. */
typedef struct trilha_kafka_ticket {
  size_t bytes;
} trilha_kafka_ticket;

/* Called once for each record, from poll, flush and disconnect. `error` is NULL when the broker acknowledged it.
 * INVALID: the record can never be stored. UNAVAILABLE: the link has failed, and the record may or may not be stored.
 */
typedef void (*trilha_kafka_report)(void *user, trilha_kafka_ticket *ticket, const trilha_error *error);

typedef struct trilha_kafka_link {
  /* Set by the owner, with client.settings. */
  trilha_kafka_client client;
  uint64_t needed; /* one bit for each topic that it sends to */
  bool gapless;    /* several records of a key are in flight, so a refused one must stop the later ones */
  trilha_kafka_report report;
  void *user;

  rd_kafka_topic_t *topics[TRILHA_KAFKA_TOPICS_MAX];
  int64_t partitions[TRILHA_KAFKA_TOPICS_MAX]; /* declared or first seen; kept across connections */
  size_t batch_bytes;                          /* a larger record travels alone */
  size_t batch_ceiling;                        /* lowered when the broker refuses a batch; 0: none */
  bool reported;                               /* since the last poll */
  trilha_deadline check_at;
  trilha_buffer scratch;
} trilha_kafka_link;

/* UNAVAILABLE (KAFKA_UNAVAILABLE, KAFKA_DENIED, KAFKA_TOPIC_MISSING, KAFKA_PARTITIONS_CHANGED): try again later. */
trilha_status trilha_kafka_link_connect(trilha_kafka_link *link, trilha_error *err) TRILHA_MUST_USE;
/* The partition that a send would choose; 0 if it would fail. */
int32_t trilha_kafka_link_partition(trilha_kafka_link *link, const trilha_kafka_record *record);
/* Queues a copy of the record. After an error there is no report. INVALID: unmapped or too large; LIMIT: the queue is
 * full. */
trilha_status trilha_kafka_link_send(trilha_kafka_link *link, const trilha_kafka_record *record,
                                     trilha_kafka_ticket *ticket, trilha_error *err) TRILHA_MUST_USE;
/* Delivers reports, waiting up to `wait_ms` for the first. After an error, disconnect. */
trilha_status trilha_kafka_link_poll(trilha_kafka_link *link, int wait_ms, trilha_error *err) TRILHA_MUST_USE;
/* Sends what lingers, and delivers reports until none is open or `wait_ms` have passed. Poll afterwards, for errors. */
void trilha_kafka_link_flush(trilha_kafka_link *link, int wait_ms);
/* Does nothing when not connected. */
void trilha_kafka_link_disconnect(trilha_kafka_link *link);

#endif
