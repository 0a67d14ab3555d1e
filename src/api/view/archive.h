/* view/archive: the archive's parts and the log's status as JSON. */
#ifndef TRILHA_VIEW_ARCHIVE_H
#define TRILHA_VIEW_ARCHIVE_H

#include "trilha/archive.h"
#include "view/object.h"

void trilha_view_archive_part(trilha_buffer *out, const trilha_archive_part *part);
void trilha_view_log_partition_size(trilha_buffer *out, const trilha_log_partition_size *partition);
void trilha_view_log_status(trilha_buffer *out, const trilha_log_status *status);

#endif
