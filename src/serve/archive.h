/* serve/archive: the log's size and its archive in the metrics and the API. Room: serve. */
#ifndef TRILHA_SERVE_ARCHIVE_H
#define TRILHA_SERVE_ARCHIVE_H

#include "base/text.h"
#include "trilha/archive.h"

/* Writes nothing while status->size is 0. */
void trilha_serve_archive_write_metrics(const trilha_log_status *status, trilha_buffer *out);

#endif
