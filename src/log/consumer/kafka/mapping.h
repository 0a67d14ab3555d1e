/* consumer/mapping: a CloudEvent as a publication. */
#ifndef TRILHA_CONSUMER_KAFKA_MAPPING_H
#define TRILHA_CONSUMER_KAFKA_MAPPING_H

#include "bus/bus.h"
#include "kafka/cloudevent.h"

/* Maps every attribute to a value that a publication accepts, or leaves it out, and the data to a JSON object.
 * `written_us` stands in for a missing time, unless it is 0. Fails only for lack of memory.
 *
 * Sources choose their ids independently, so `ret_identity` is a digest of both for a foreign event. It is the event id
 * unless the id is a UUID. */
trilha_status trilha_kafka_map(const trilha_kafka_cloudevent *event, int64_t written_us, trilha_arena *arena,
                               trilha_publication *ret_publication, unsigned char ret_identity[16],
                               trilha_error *err) TRILHA_MUST_USE;

#endif
