/* view/restore: the records of a restore as JSON. Each function adds members to an open object. */
#ifndef TRILHA_VIEW_RESTORE_H
#define TRILHA_VIEW_RESTORE_H

#include "trilha/copy.h"
#include "trilha/restore.h"
#include "view/object.h"

void trilha_view_restore_state(trilha_buffer *out, const trilha_restore_state *state);
void trilha_view_restore_destination(trilha_buffer *out, const trilha_restore_destination *destination);
/* `schema` may be NULL. */
void trilha_view_detached(trilha_buffer *out, const char *address, const char *schema,
                          const trilha_copy_options *options, const trilha_copy_counts *counts);

#endif
