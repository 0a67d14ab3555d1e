/* store/postgres/passwords: the functions of trilha/password.h. Module header (for src/api/lib only). */
#ifndef TRILHA_STORE_POSTGRES_PASSWORDS_H
#define TRILHA_STORE_POSTGRES_PASSWORDS_H

#include "base/text.h"
#include "trilha/password.h"

trilha_status trilha_postgres_set_password(trilha_text url, const char *password, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_postgres_try_password(trilha_text url, const char *password, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_postgres_provide_password(trilha_text url, trilha_password_provider provider, void *user,
                                               trilha_error *err) TRILHA_MUST_USE;

#endif
