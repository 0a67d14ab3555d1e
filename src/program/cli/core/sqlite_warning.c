/* cli/core/sqlite_warning: the warning about SQLite's WAL-reset bug. */
#include "cli/core/sqlite_warning.h"

#include "base/store_url.h"
#include "trilha/sqlite.h"

#define SAY_WAL_RESET_BUG                                                                                               \
  "note: SQLite %s has the WAL-reset bug. Trilha's connections avoid it. If two or more other connections write to "    \
  "or checkpoint this file, they can lose commits: give them SQLite 3.51.3, 3.50.7 or 3.44.6.",                         \
      "nota: o SQLite %s tem o bug de reset do WAL. As conexões da Trilha o evitam. Se duas ou mais outras conexões " \
      "escrevem ou fazem checkpoint neste arquivo, elas podem perder commits: use nelas o SQLite 3.51.3, 3.50.7 ou "    \
      "3.44.6."

void trilha_cli_warn_of_sqlite_bug(trilha_cli *cli) {
  if (cli->store_url != NULL && trilha_store_url_kind(trilha_text_of(cli->store_url)) != TRILHA_STORE_KIND_SQLITE)
    return;
  const char *version = trilha_sqlite_version_with_wal_reset_bug();
  if (version == NULL) return;
  trilha_cli_flush(&cli->out);
  trilha_cli_hint(cli, SAY_WAL_RESET_BUG, version);
}
