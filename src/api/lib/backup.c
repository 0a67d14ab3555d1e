/* lib/backup: the public entry of an online backup. */
#include "trilha/backup.h"

#include "base/error.h"
#include "base/store_url.h"
#include "store/sqlite/backup.h"

static trilha_status check_store_kind(trilha_text url, trilha_error *error) {
  const trilha_store_kind kind = trilha_store_url_kind(url);
  if (kind == TRILHA_STORE_KIND_UNKNOWN) /* the URL is not repeated: it may hold a password */
    return trilha_error_set(error, TRILHA_USAGE, "STORE_URL_INVALID", "the store must be given as sqlite:PATH");
  if (kind == TRILHA_STORE_KIND_SQLITE) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_UNSUPPORTED, "BACKUP_UNSUPPORTED",
                          "only SQLite files are backed up this way; back up PostgreSQL with pg_basebackup and WAL "
                          "archiving, or with your provider's snapshots");
}

trilha_status trilha_backup(const trilha_backup_options *options, trilha_backup_result *ret_result,
                            trilha_error *error) {
  trilha_backup_options own = options != NULL ? *options : (trilha_backup_options){0};
  trilha_backup_result result = {0};
  if (ret_result != NULL) *ret_result = result;
  if (own.store_url == NULL) own.store_url = "sqlite:trilha.db";
  trilha_status status = check_store_kind(trilha_text_of(own.store_url), error);
  if (status == TRILHA_OK) status = trilha_sqlite_backup(&own, &result, error);
  if (status != TRILHA_OK || ret_result == NULL) return status;
  *ret_result = result;
  return TRILHA_OK;
}
