/* cli/subject/several: `trilha subject erase` for a list of subjects or a whole tenant. */
#include "base/error.h"
#include "cli/subject/list.h"
#include "cli/subject/records.h"
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_SEVERAL_ERASED "subjects erased: %lld; of those, without sealed events: %lld\n", "titulares apagados: %lld; destes, sem eventos selados: %lld\n"
#define SAY_SEVERAL_WOULD  "subjects that would be erased: %lld; of those, without sealed events: %lld. This cannot be undone. Nothing changed: repeat with --yes\n", \
                           "titulares que seriam apagados: %lld; destes, sem eventos selados: %lld. Isso não pode ser desfeito. Nada mudou: repita com --yes\n"
#define SAY_NO_MENTIONS    "not covered: --mentions applies only to a single subject; repeat it for each person", \
                           "não coberto: --mentions só vale para um único titular; repita para cada pessoa"
/* clang-format on */

/* A dry run goes on with damaged lines, so that a script can read its counts. It sets *refusal instead. */
static trilha_status check_list(trilha_cli_subject_list *list, trilha_subject_request *request, trilha *handle,
                                trilha_error *refusal, trilha_error *error) {
  trilha_status status = trilha_cli_subject_list_read(list, request, handle, error);
  if (status == TRILHA_OK && request->dry_run && !list->cli->json) trilha_cli_subject_list_print(list);
  if (status != TRILHA_OK || trilha_cli_subject_list_check(list, request->force, refusal) == TRILHA_OK) return status;
  if (!request->dry_run || refusal->status != TRILHA_NOT_FOUND) return trilha_error_copy(error, refusal);
  trilha_cli_say(list->cli, "--yes would fail: %s", "--yes falharia: %s", refusal->text);
  request->force = true;
  return TRILHA_OK;
}

static void view_result(trilha_buffer *out, const trilha_erasure *erasure, bool dry_run, bool complete,
                        const trilha_cli_subject_list *list) {
  trilha_view_erasures(out, erasure, dry_run);
  trilha_json_put_bool(out, "complete", complete);
  if (list->count != 0) trilha_cli_subject_list_view(out, list);
}

static bool is_incomplete(const trilha_error *error) {
  return strcmp(error->code, "SUBJECT_INCOMPLETE") == 0;
}

/* The sweep cleans SQLite's files again, so it has the last word on them. */
static trilha_status erase_and_sweep(trilha_cli *cli, trilha *handle, const trilha_subject_request *request,
                                     trilha_erasure *ret_erasure, trilha_error *error) {
  trilha_error own = {0};
  if (trilha_subject_erase(handle, request, ret_erasure, &own) != TRILHA_OK && !is_incomplete(&own))
    return trilha_error_copy(error, &own);
  return request->dry_run ? TRILHA_OK : trilha_cli_subject_sweep(cli, handle, true, error);
}

trilha_status trilha_cli_erase_several(trilha_cli *cli, const trilha_cli_args *args, trilha *handle,
                                       trilha_error *error) {
  __attribute__((cleanup(trilha_cli_subject_list_done)))
  trilha_cli_subject_list list = {.cli = cli, .path = trilha_cli_value(args, "list")};
  trilha_error refusal = {0};
  trilha_erasure erasure = {0};
  trilha_subject_request request = {.tenant_id = trilha_cli_text(args, "tenant"),
                                    .kind = trilha_cli_text(args, "kind"),
                                    .reason = trilha_cli_text(args, "reason"),
                                    .dry_run = cli->dry_run || !trilha_cli_has(args, "yes"),
                                    .force = trilha_cli_has(args, "force"),
                                    .whole_tenant = trilha_cli_has(args, "all")};
  list.exact = trilha_cli_has(args, "exact");
  trilha_status status = request.whole_tenant ? TRILHA_OK : check_list(&list, &request, handle, &refusal, error);
  if (status == TRILHA_OK) status = erase_and_sweep(cli, handle, &request, &erasure, error);
  if (status != TRILHA_OK && !is_incomplete(error)) return status;
  const bool leaves_mentions = trilha_cli_has(args, "mentions");
  if (leaves_mentions) trilha_cli_say(cli, SAY_NO_MENTIONS);
  if (status == TRILHA_OK && (list.incomplete || leaves_mentions))
    status = trilha_error_set(error, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE",
                              "%s what is named above is not covered; check it. If a line without sealed events is "
                              "right, add --force",
                              request.dry_run ? "nothing changed, and" : "the others are erased, but");
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, view_result, &erasure, request.dry_run, status == TRILHA_OK, &list);
  else if (request.dry_run && refusal.status == TRILHA_OK)
    trilha_cli_tell(cli, SAY_SEVERAL_WOULD, (long long)erasure.subjects, (long long)erasure.unknown);
  else if (!request.dry_run)
    trilha_cli_tell(cli, SAY_SEVERAL_ERASED, (long long)erasure.subjects, (long long)erasure.unknown);
  return status;
}
