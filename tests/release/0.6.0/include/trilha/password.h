/* trilha/password.h: changing a PostgreSQL password, or a short-lived token, without a restart.
 *
 * A password belongs to a login: the user, hosts, ports and database that a connection string names, in any syntax.
 * Every connection that Trilha opens for that login in this process uses it, whichever handle it serves, in place of
 * the password in the string, PGPASSWORD or a password file. Open connections stay open.
 *
 * Call these functions before or after opening a handle. They are thread-safe, and do nothing for
 * a SQLite URL. Errors: USAGE (STORE_URL_INVALID, ARGUMENT_MISSING).
 */
#ifndef TRILHA_PASSWORD_H
#define TRILHA_PASSWORD_H

#include <stdbool.h>
#include <stddef.h>

#include "trilha/error.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Sets the password for new connections of the login in `url`. It is copied. NULL forgets it, so that each string's
 * own password applies again. An empty password is refused. */
TRILHA_API trilha_status trilha_password_set(const char *url, const char *password,
                                             trilha_error *error) TRILHA_MUST_USE;

/** Sets a password that may be mistyped, or not valid yet. While the server refuses it, connections use the last one
 * that worked.
 *
 * Unlike the other functions, it connects, for up to 5 s, if the login has worked with another password. DENIED
 * (PASSWORD_REFUSED) is a warning: the password is set all the same. An unreachable server is no error. */
TRILHA_API trilha_status trilha_password_try(const char *url, const char *password,
                                             trilha_error *error) TRILHA_MUST_USE;

/** Writes the current password, terminated, to `out`, which has `size` bytes (at least 16 KiB). Returns false to keep
 * the last one that was provided or set.
 *
 * It runs before each new connection, on any thread and on several at once. Its time counts towards the connection's
 * time limit, so cache the token. If the server then refuses the login, it runs again with `refused`, and a different
 * password is tried at once. Of Trilha's functions it may call only trilha_password_set(). A runtime that cannot
 * answer on another thread starts a refresh, returns false, and calls trilha_password_set() later. */
typedef bool (*trilha_password_provider)(void *user, bool refused, char *out, size_t size);

/** Sets the function that supplies the password of the login in `url`. A login has one provider. This waits for running
 * calls of the previous one, whose `user` may be freed afterwards. NULL forgets the provider and the password. */
TRILHA_API trilha_status trilha_password_provide(const char *url, trilha_password_provider provider, void *user,
                                                 trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
