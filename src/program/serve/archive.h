/* serve/archive: the log's size, partitions and archive in the metrics. */
#ifndef TRILHA_SERVE_ARCHIVE_H
#define TRILHA_SERVE_ARCHIVE_H

#include "base/text.h"
#include "trilha/archive.h"
#include "trilha/partition.h"

typedef struct trilha_serve_storage {
  bool is_read;
  trilha_log_status log;
  trilha_partition_state partitions;
} trilha_serve_storage;

trilha_status trilha_serve_storage_read(trilha *handle, trilha_serve_storage *ret_storage, trilha_error *err);
/* Writes nothing before the first read. */
void trilha_serve_archive_write_metrics(const trilha_serve_storage *storage, trilha_buffer *out);

#endif
