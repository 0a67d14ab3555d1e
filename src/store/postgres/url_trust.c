/* store/postgres/url_trust: verifies the server against the system's certificates, with every version of libpq.
 *
 * Prisma, Npgsql and node-postgres use those certificates when no CA is named, whereas libpq fails. libpq 16 added
 * sslrootcert=system. Earlier versions take that for a missing file, and connect without verifying. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "os/os.h"
#include "url.h"

static bool is_empty(const char *value) {
  return value == NULL || *value == '\0';
}

/* Where libpq looks for a file that the connection string does not name. */
static bool default_path(const char *name, char path[PATH_MAX]) {
  char folder[PATH_MAX];
  return trilha_os_settings_folder("postgresql", folder, sizeof folder) &&
         snprintf(path, PATH_MAX, "%s/%s", folder, name) < PATH_MAX;
}

static bool has_default_root_file(void) {
  char path[PATH_MAX];
  return default_path("root.crt", path) && access(path, F_OK) == 0;
}

/* As when a process has changed its account and kept root's HOME. libpq then refuses TLS, although it goes on without a
 * client certificate if the file does not exist. */
static bool is_default_certificate_unreadable(void) {
  char path[PATH_MAX];
  if (!default_path("postgresql.crt", path)) return false;
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return errno == EACCES;
  close(file);
  return false;
}

bool trilha_pg_has_root_file(const char *root) {
  return is_empty(root) ? has_default_root_file() : access(root, F_OK) == 0;
}

/* If the system has no bundle, libpq reports that the first one is missing. */
static const char *system_bundle(void) {
  static const char *const bundles[] = {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                                        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"};
  const char *named = getenv("SSL_CERT_FILE");
  if (!is_empty(named)) return named;
  for (size_t i = 0; i < sizeof bundles / sizeof bundles[0]; i++)
    if (access(bundles[i], R_OK) == 0) return bundles[i];
  return bundles[0];
}

static trilha_status add_trust(trilha_url_dialect dialect, const char *mode, const char *root, trilha_buffer *conninfo,
                               trilha_error *err) {
  enum { FIRST_WITH_SYSTEM = 160000 };
  const bool asks_for_system = root != NULL && strcmp(root, "system") == 0;
  const bool verifies = strncmp(mode, "verify-", strlen("verify-")) == 0;
  if (!asks_for_system && (!verifies || !is_empty(root) || has_default_root_file())) return TRILHA_OK;
  if (strcmp(mode, "disable") == 0)
    return trilha_url_refuse(
        err,
        "sslrootcert=system (or PGSSLROOTCERT) asks to verify the server, but sslmode is disable; remove one of them");
  /* Anybody can get a certificate from a public CA, so the host name must match too. Only Npgsql does without,
   * which libpq allows only with a file. */
  const bool checks_name = asks_for_system || dialect != TRILHA_URL_DIALECT_DOTNET ||
                           strcmp(mode, "verify-full") == 0 || !trilha_os_has.certificate_bundle;
  if (checks_name) trilha_pg_conninfo_add(conninfo, "sslmode", "verify-full");
  trilha_pg_conninfo_add(conninfo, "sslrootcert",
                         checks_name && PQlibVersion() >= FIRST_WITH_SYSTEM ? "system" : system_bundle());
  return trilha_buffer_check(conninfo, err);
}

trilha_status trilha_pg_url_add_trust(trilha_url_dialect dialect, trilha_buffer *conninfo, trilha_error *err) {
  PQconninfoOption *options = trilha_pg_effective_options(trilha_buffer_text(conninfo).data);
  if (options == NULL) return trilha_error_no_memory(err);
  const char *mode = trilha_pg_conninfo_value(options, "sslmode");
  /* node-postgres's word can also come from PGSSLMODE, which libpq reads itself. */
  if (mode != NULL && strcmp(mode, "no-verify") == 0) trilha_pg_conninfo_add(conninfo, "sslmode", "require");
  if (is_empty(trilha_pg_conninfo_value(options, "sslcert")) && is_default_certificate_unreadable())
    trilha_pg_conninfo_add(conninfo, "sslcert", "/dev/null/absent"); /* sslcertmode needs libpq 16 */
  const trilha_status status =
      add_trust(dialect, mode == NULL ? "" : mode, trilha_pg_conninfo_value(options, "sslrootcert"), conninfo, err);
  PQconninfoFree(options);
  return status == TRILHA_OK ? trilha_buffer_check(conninfo, err) : status;
}
