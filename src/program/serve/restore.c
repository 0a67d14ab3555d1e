/* serve/restore: the restore state in health and status. */
#include "serve/restore.h"

#include "base/error.h"
#include "serve/serve_internal.h"
#include "view/restore.h"

trilha_status trilha_serve_restore_of_log(trilha *handle, trilha_restore_state *ret_state, trilha_error *err) {
  trilha_restore *restore = NULL;
  trilha_status status = trilha_restore_of_log(handle, &restore, err);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, ret_state, err);
  trilha_restore_free(restore);
  return status;
}

void trilha_serve_restore_write_status(const trilha_restore_state *state, trilha_buffer *out) {
  trilha_json_put_name(out, "restore");
  TRILHA_JSON_PUT_OBJECT(out, trilha_view_restore_state, state);
}
