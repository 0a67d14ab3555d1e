/* base/position_name: parses and formats the name of a consumer's position. */
#include "base/position_name.h"

#include <stdio.h>

/* An event type may have this prefix too. So a command that takes a name looks for such a cursor first. */
static const char prefix[] = "kafka:";

static int64_t partition_number(const char *digits, const char *end) {
  enum { DIGITS_MAX = 18 };
  int64_t number = 0;
  if (digits == end || end - digits > DIGITS_MAX) return TRILHA_INVALID_PARTITION;
  for (; digits < end; digits++) {
    if (*digits < '0' || *digits > '9') return TRILHA_INVALID_PARTITION;
    number = number * 10 + (*digits - '0');
  }
  return number;
}

trilha_position_name trilha_position_name_parse(trilha_text tipo) {
  const size_t skipped = sizeof prefix - 1;
  trilha_position_name name = {.feed = TRILHA_FEED_LOG, .without_partition = tipo, .partition = TRILHA_ALL_PARTITIONS};
  if (tipo.size < skipped || memcmp(tipo.data, prefix, skipped) != 0) return name;
  const char *slash = trilha_text_find(tipo, '/');
  if (slash != NULL) {
    name.without_partition.size = (size_t)(slash - tipo.data);
    name.partition = partition_number(slash + 1, tipo.data + tipo.size);
  }
  name.feed = TRILHA_FEED_KAFKA;
  name.topic = (trilha_text){tipo.data + skipped, name.without_partition.size - skipped};
  return name;
}

trilha_text trilha_position_name_format(const char *topic, int64_t partition, char out[TRILHA_POSITION_NAME_SIZE]) {
  (void)snprintf(out, TRILHA_POSITION_NAME_SIZE, "%s%s/%lld", prefix, topic, (long long)partition);
  return trilha_text_of(out);
}
