/* cli/archive/newer: see newer.h. */
#include "cli/archive/newer.h"

#include "cli/core/record.h"
#include "view/archive.h"

/* clang-format off */
#define SAY_FILE      "  newer archive file, with %lld events that the log lacks: ", "  arquivo mais novo no arquivamento, com %lld eventos que faltam no log: "
#define SAY_RECOVER   "  take them back, if possible before the application starts, with `trilha archive recover --yes`; --from is ", \
                      "  recupere-os, se possível antes de iniciar a aplicação, com `trilha archive recover --yes`; --from é "
#define SAY_TAKE_OVER "  if this database has replaced the archive's owner for good, run `trilha archive adopt --take-over --yes`; --to is ", \
                      "  se este banco substituiu de vez o dono do arquivamento, execute `trilha archive adopt --take-over --yes`; --to é "
#define SAY_UNKNOWN   "  no archive is known; if one was made after the backup, run `trilha archive recover --from LOCATION`\n", \
                      "  nenhum arquivamento é conhecido; se um foi feito após o backup, execute `trilha archive recover --from LOCAL`\n"
#define SAY_UNCHECKED "the archive was not checked for newer files; run `trilha archive recover` when it can be read: %s", \
                      "o arquivamento não foi examinado quanto a arquivos mais novos; execute `trilha archive recover` quando puder ser lido: %s"
/* clang-format on */

typedef struct listing {
  trilha_cli *cli;
  trilha_buffer *json;
  int64_t files;
} listing;

static void end_line(trilha_cli *cli, const char *text) {
  trilha_cli_put_safe(&cli->out, trilha_text_of(text));
  trilha_cli_puts(&cli->out, "\n");
}

static trilha_status show_file(void *user, const trilha_archive_part *part) {
  listing *l = user;
  l->files++;
  if (l->json != NULL) {
    TRILHA_JSON_PUT_OBJECT(l->json, trilha_view_archive_part, part);
    return TRILHA_OK;
  }
  trilha_cli_tell(l->cli, SAY_FILE, (long long)part->events);
  end_line(l->cli, part->file);
  return TRILHA_OK;
}

static void advise_owner(trilha_cli *cli, const trilha_archive_location *place, const trilha_error *refusal) {
  if (strcmp(refusal->code, "ARCHIVE_NOT_OWNER") != 0 || strcmp(place->state, "detached") == 0) return;
  trilha_cli_tell(cli, SAY_TAKE_OVER);
  end_line(cli, place->location);
}

void trilha_cli_archive_report_owner(trilha_cli *cli, trilha *log) {
  trilha_archive_location place = {0};
  trilha_error refusal = {0};
  if (trilha_archive_check_location(log, &place, &refusal) != TRILHA_OK) advise_owner(cli, &place, &refusal);
}

void trilha_cli_archive_report_newer(trilha_cli *cli, trilha *log, bool restoring, trilha_buffer *json) {
  listing l = {.cli = cli, .json = json};
  const trilha_archive_job job = {.dry_run = true, .quick = true, .visit = show_file, .user = &l};
  trilha_archive_location place = {0};
  trilha_error error = {0}, refusal = {0};
  if (json != NULL) trilha_json_put_name(json, "newer_archive_files");
  if (json != NULL) trilha_buffer_add_char(json, '[');
  const bool searched = trilha_archive_recover(log, &job, &error) == TRILHA_OK;
  if (json != NULL) trilha_buffer_add_char(json, ']');
  if (!searched) trilha_cli_say(cli, SAY_UNCHECKED, error.text);
  if (!searched || json != NULL) return;
  const bool accepted = trilha_archive_check_location(log, &place, &refusal) == TRILHA_OK;
  if (l.files > 0) {
    trilha_cli_tell(cli, SAY_RECOVER);
    end_line(cli, place.location);
  } else if (accepted && restoring && *place.location == '\0') {
    trilha_cli_tell(cli, SAY_UNKNOWN);
  } else if (restoring &&
             (strcmp(refusal.code, "ARCHIVE_NOT_PROVEN") == 0 || strcmp(refusal.code, "ARCHIVE_FOREIGN") == 0)) {
    trilha_cli_say(cli, SAY_UNCHECKED, refusal.text);
  } else {
    advise_owner(cli, &place, &refusal);
  }
}
