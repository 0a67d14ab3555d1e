/* serve/restore: the restore state in health, status and metrics. */
#ifndef TRILHA_SERVE_RESTORE_H
#define TRILHA_SERVE_RESTORE_H

#include "base/text.h"
#include "trilha/restore.h"

trilha_status trilha_serve_restore_of_log(trilha *handle, trilha_restore_state *ret_state,
                                          trilha_error *err) TRILHA_MUST_USE;
/* Adds the log's member "restore" to an open object. */
void trilha_serve_restore_write_status(const trilha_restore_state *state, trilha_buffer *out);

#endif
