/* cli/log/registry_files: reads type files for a subcommand. */
#include "cli/log/registry_files.h"

#include "cli/core/input_messages.h"

enum { NAMED = 10 }; /* skipped files that are listed; the rest are counted */

typedef struct skipped_files {
  trilha_cli *cli;
  size_t count;
} skipped_files;

static void name_skipped(void *user, const char *path) {
  skipped_files *skipped = user;
  if (++skipped->count <= NAMED) trilha_cli_hint(skipped->cli, SAY_FILE_SKIPPED, path);
}

trilha_status trilha_cli_read_types(trilha_cli *cli, const char *path, trilha_type_files *files, trilha_error *error) {
  skipped_files skipped = {.cli = cli};
  files->skipped = name_skipped;
  files->user = &skipped;
  files->interrupted = trilha_cli_interrupted();
  const trilha_status status = trilha_type_files_read(path, files, error);
  files->skipped = NULL;
  files->user = NULL;
  if (skipped.count > NAMED) trilha_cli_hint(cli, SAY_MORE_FILES_SKIPPED, skipped.count - NAMED);
  return status;
}
