/* view/partition: the state and the steps of partitioning as JSON. */
#ifndef TRILHA_VIEW_PARTITION_H
#define TRILHA_VIEW_PARTITION_H

#include "trilha/partition.h"
#include "view/object.h"

void trilha_view_partition_state(trilha_buffer *out, const trilha_partition_state *state);
void trilha_view_partition_step(trilha_buffer *out, const trilha_partition_step *step);

#endif
