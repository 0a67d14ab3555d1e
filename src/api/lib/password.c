/* lib/password: the public entries of trilha/password.h. */
#include "trilha/password.h"

#include "base/error.h"
#include "base/store_url.h"
#include "store/postgres/passwords.h"

static trilha_status without_login(trilha_text url, trilha_error *err) {
  if (trilha_store_url_kind(url) == TRILHA_STORE_KIND_SQLITE) return TRILHA_OK;
  return trilha_store_url_refuse(url, "the password's database", err);
}

trilha_status trilha_password_set(const char *url, const char *password, trilha_error *error) {
  const trilha_text text = trilha_text_of(url);
  if (trilha_store_url_kind(text) != TRILHA_STORE_KIND_POSTGRES) return without_login(text, error);
  if (password != NULL && *password == '\0')
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "the new password is empty, so the previous one stays; check where it was read from");
  return trilha_postgres_set_password(text, password, error);
}

trilha_status trilha_password_try(const char *url, const char *password, trilha_error *error) {
  const trilha_text text = trilha_text_of(url);
  if (trilha_store_url_kind(text) != TRILHA_STORE_KIND_POSTGRES || password == NULL || *password == '\0')
    return trilha_password_set(url, password, error);
  return trilha_postgres_try_password(text, password, error);
}

trilha_status trilha_password_provide(const char *url, trilha_password_provider provider, void *user,
                                      trilha_error *error) {
  const trilha_text text = trilha_text_of(url);
  if (trilha_store_url_kind(text) != TRILHA_STORE_KIND_POSTGRES) return without_login(text, error);
  return trilha_postgres_provide_password(text, provider, user, error);
}
