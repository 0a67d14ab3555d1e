/* cli/subject/several: `trilha subject erase` for a list of subjects or a whole tenant. */
#include "base/error.h"
#include "cli/subject/records.h"
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_SEVERAL_ERASED "subjects erased: %lld; of those, without sealed events: %lld\n", "titulares apagados: %lld; destes, sem eventos selados: %lld\n"
#define SAY_SEVERAL_WOULD  "subjects that would be erased: %lld; of those, without sealed events: %lld. This cannot be undone. Nothing changed: repeat with --yes\n", \
                           "titulares que seriam apagados: %lld; destes, sem eventos selados: %lld. Isso não pode ser desfeito. Nada mudou: repita com --yes\n"
/* clang-format on */

enum { LIST_BYTES_MAX = 64 << 20 };

/* One subject a line; blank lines are skipped. The items point into `text`. */
static trilha_status read_list(const char *path, trilha_buffer *text, trilha_buffer *subjects, trilha_error *error) {
  const trilha_status status = trilha_cli_read_file(path, LIST_BYTES_MAX, text, error);
  if (status != TRILHA_OK) return status;
  for (size_t from = 0, to = 0; from < text->size; from = ++to) {
    while (to < text->size && text->data[to] != '\n') to++;
    trilha_text line = {text->data + from, to - from};
    while (line.size != 0 && strchr(" \t\r", line.data[line.size - 1]) != NULL) line.size--;
    if (line.size != 0) trilha_buffer_append(subjects, &line, sizeof line);
  }
  if (subjects->size != 0 || subjects->failed != TRILHA_OK) return trilha_buffer_check(subjects, error);
  return trilha_error_set(error, TRILHA_NOT_FOUND, "SUBJECT_NOT_FOUND", "%s lists no subject: write one on each line",
                          path);
}

trilha_status trilha_cli_erase_several(trilha_cli *cli, const trilha_cli_args *args, trilha *handle,
                                       trilha_error *error) {
  TRILHA_BUFFER_SCOPED text = {0}, subjects = {0};
  trilha_erasure erasure = {.size = sizeof erasure};
  trilha_subject_request request = {.size = sizeof request,
                                    .tenant_id = trilha_cli_text(args, "tenant"),
                                    .kind = trilha_cli_text(args, "kind"),
                                    .reason = trilha_cli_text(args, "reason"),
                                    .dry_run = cli->dry_run || !trilha_cli_has(args, "yes"),
                                    .force = trilha_cli_has(args, "force"),
                                    .whole_tenant = trilha_cli_has(args, "all")};
  trilha_status status =
      request.whole_tenant ? TRILHA_OK : read_list(trilha_cli_value(args, "list"), &text, &subjects, error);
  request.subjects = (const trilha_text *)(void *)subjects.data;
  request.subject_count = subjects.size / sizeof(trilha_text);
  if (status == TRILHA_OK) status = trilha_subject_erase(handle, &request, &erasure, error);
  if (status == TRILHA_OK && !request.dry_run) status = trilha_cli_subject_sweep(cli, handle, error);
  if (status != TRILHA_OK) return status;
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_erasures, &erasure, request.dry_run);
  else if (request.dry_run)
    trilha_cli_tell(cli, SAY_SEVERAL_WOULD, (long long)erasure.subjects, (long long)erasure.unknown);
  else
    trilha_cli_tell(cli, SAY_SEVERAL_ERASED, (long long)erasure.subjects, (long long)erasure.unknown);
  return TRILHA_OK;
}
