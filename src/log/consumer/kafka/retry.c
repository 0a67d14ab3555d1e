/* consumer/kafka/retry: keeps a member in its group while it waits to retry a record.
 *
 * The member must go on polling, or it would delay every rebalance and finally be expelled. Its partitions are paused
 * meanwhile, so that those polls add nothing to the held records. */
#include "consumer/kafka/kafka_internal.h"

static trilha_status set_paused(trilha_kafka_feed *f, bool paused, trilha_error *err) {
  if (f->paused == paused) return TRILHA_OK;
  rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)f->assigned_count);
  for (size_t i = 0; i < f->assigned_count; i++) {
    const trilha_kafka_partition *partition = &f->assigned[i].at.partition;
    if (f->assigned[i].state == TRILHA_KAFKA_READING)
      rd_kafka_topic_partition_list_add(list, partition->topic.data, (int32_t)partition->number);
  }
  rd_kafka_resp_err_t code =
      paused ? rd_kafka_pause_partitions(f->client.rk, list) : rd_kafka_resume_partitions(f->client.rk, list);
  for (int i = 0; code == RD_KAFKA_RESP_ERR_NO_ERROR && i < list->cnt; i++) code = list->elems[i].err;
  rd_kafka_topic_partition_list_destroy(list);
  f->paused = paused;
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return TRILHA_OK;
  return trilha_kafka_fail(code, paused ? "pausing partitions for a retry" : "resuming partitions after a retry", err);
}

trilha_status trilha_kafka_wait_to_retry(trilha_kafka_feed *f, trilha_error *err) {
  enum { SLICE_MS = 100 };
  trilha_consumer *c = f->consumer;
  if (f->held_count == 0 && !f->pending.retrying) trilha_consumer_end_retry(c);
  const trilha_status status = set_paused(f, trilha_consumer_is_retrying(c), err);
  if (status == TRILHA_OK && f->paused) trilha_consumer_pause(c, trilha_consumer_retry_wait_ms(c, SLICE_MS));
  return status;
}

void trilha_kafka_end_retry(trilha_kafka_feed *f) {
  trilha_consumer_end_retry(f->consumer);
  (void)set_paused(f, false, &f->client.failure); /* a partition would stay paused in its next assignment */
}
