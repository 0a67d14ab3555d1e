/* store/postgres/passwords: the passwords and providers that replace the password of a connection string.
 *
 * The list belongs to the process, like the pools, and a child of fork() keeps it. Entries are never removed, so a
 * pointer to one stays valid without the lock. The lock is never held with another, or while a provider runs. */
#include "passwords.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "postgres_internal.h"

enum { PROVIDED_BYTES = 32768, TRY_MS = 5000 };

typedef struct login {
  struct login *next;
  unsigned char digest[TRILHA_SHA256_SIZE];
  char *password;  /* NULL: the string's applies */
  char *accepted;  /* by the server, at the last login; may be NULL */
  bool falls_back; /* to that one, when the server refuses `password` */
  trilha_password_provider provider;
  void *user;
  unsigned calls; /* of the provider, running now */
} login;

static struct {
  pthread_mutex_t lock;
  pthread_cond_t call_ended;
  pthread_once_t fork_handlers_once;
  login *first;
} logins = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, PTHREAD_ONCE_INIT, NULL};

static void lock_list(void) {
  pthread_mutex_lock(&logins.lock);
}

static void unlock_list(void) {
  pthread_mutex_unlock(&logins.lock);
}

static void forget_calls_in_child(void) {
  for (login *entry = logins.first; entry != NULL; entry = entry->next) entry->calls = 0;
  logins.call_ended = (pthread_cond_t)PTHREAD_COND_INITIALIZER;
  unlock_list();
}

static void install_fork_handlers(void) {
  pthread_atfork(lock_list, unlock_list, forget_calls_in_child);
}

/* NULL: there is none, or no memory to add it. */
static login *find(const trilha_pg_target *target, bool or_add) {
  pthread_once(&logins.fork_handlers_once, install_fork_handlers);
  lock_list();
  login **link = &logins.first;
  while (*link != NULL && memcmp((*link)->digest, target->login, sizeof target->login) != 0) link = &(*link)->next;
  if (*link == NULL && or_add) {
    *link = calloc(1, sizeof **link);
    if (*link != NULL) memcpy((*link)->digest, target->login, sizeof target->login);
  }
  login *entry = *link;
  unlock_list();
  return entry;
}

static trilha_status target_of(trilha_text url, trilha_pg_target *target, trilha_error *err) {
  TRILHA_BUFFER_SCOPED conninfo = {0};
  trilha_status status = trilha_pg_url_translate(url, &conninfo, &target->declared_pooled, err);
  if (status == TRILHA_OK) status = trilha_pg_target_init(target, trilha_buffer_text(&conninfo).data, TRY_MS, err);
  if (conninfo.data != NULL) explicit_bzero(conninfo.data, conninfo.size);
  return status;
}

static trilha_status login_of(trilha_text url, login **ret_entry, trilha_error *err) {
  trilha_pg_target target = {0};
  const trilha_status status = target_of(url, &target, err);
  if (status == TRILHA_OK) *ret_entry = find(&target, true);
  trilha_pg_target_done(&target);
  return status == TRILHA_OK && *ret_entry == NULL ? trilha_error_no_memory(err) : status;
}

static trilha_status replace_password(login *entry, const char *password, bool falls_back, trilha_error *err) {
  char *copy = password == NULL ? NULL : strdup(password);
  if (password != NULL && copy == NULL) return trilha_error_no_memory(err);
  lock_list();
  trilha_pg_free_secret(entry->password);
  entry->password = copy;
  entry->falls_back = falls_back;
  unlock_list();
  return TRILHA_OK;
}

trilha_status trilha_postgres_set_password(trilha_text url, const char *password, trilha_error *err) {
  login *entry = NULL;
  const trilha_status status = login_of(url, &entry, err);
  return entry == NULL ? status : replace_password(entry, password, false, err);
}

void trilha_pg_password_accepted(const trilha_pg_target *target, const char *password) {
  login *entry = password == NULL ? NULL : find(target, true);
  char *copy = entry == NULL ? NULL : strdup(password);
  if (copy == NULL) return;
  lock_list();
  trilha_pg_free_secret(entry->accepted);
  entry->accepted = copy;
  unlock_list();
}

static bool has_accepted_another(const login *entry, const char *password) {
  lock_list();
  const bool another = entry->accepted != NULL && strcmp(entry->accepted, password) != 0;
  unlock_list();
  return another;
}

trilha_status trilha_postgres_try_password(trilha_text url, const char *password, trilha_error *err) {
  trilha_pg_target target = {0};
  trilha_pg_connection c = {0};
  login *entry = NULL;
  trilha_status status = login_of(url, &entry, err);
  if (entry != NULL) status = replace_password(entry, password, true, err);
  if (entry == NULL || status != TRILHA_OK || !has_accepted_another(entry, password)) return status;
  status = target_of(url, &target, err);
  const bool connected =
      status == TRILHA_OK && trilha_pg_search(&target, false, &c, trilha_deadline_in_ms(TRY_MS), NULL) == TRILHA_OK;
  const bool refused = (connected || c.login_refused) && has_accepted_another(entry, password);
  trilha_pg_disconnect(&c);
  trilha_pg_target_done(&target);
  if (!refused) return status;
  return trilha_error_set(err, TRILHA_DENIED, "PASSWORD_REFUSED",
                          "the server refuses the new password, so connections fall back to the previous one: correct "
                          "it, or set it on the server");
}

trilha_status trilha_postgres_provide_password(trilha_text url, trilha_password_provider provider, void *user,
                                               trilha_error *err) {
  login *entry = NULL;
  const trilha_status status = login_of(url, &entry, err);
  if (entry == NULL) return status;
  lock_list();
  while (entry->calls > 0) {
    entry->provider = NULL; /* or new calls could prolong the wait for ever */
    pthread_cond_wait(&logins.call_ended, &logins.lock);
  }
  entry->provider = provider;
  entry->user = user;
  unlock_list();
  return provider == NULL ? replace_password(entry, NULL, false, err) : TRILHA_OK;
}

static trilha_status ask_provider(login *entry, bool refused, trilha_error *err) {
  lock_list();
  const trilha_password_provider provider = entry->provider;
  void *user = entry->user;
  if (provider != NULL) entry->calls++;
  unlock_list();
  if (provider == NULL) return TRILHA_OK;
  char *answer = calloc(1, PROVIDED_BYTES + 1);
  trilha_status status = answer == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
  if (answer != NULL && provider(user, refused, answer, PROVIDED_BYTES) && *answer != '\0')
    status = replace_password(entry, answer, false, err);
  trilha_pg_free_secret(answer);
  lock_list();
  entry->calls--;
  pthread_cond_broadcast(&logins.call_ended);
  unlock_list();
  return status;
}

trilha_status trilha_pg_current_password(const trilha_pg_target *target, const char *refused, char **ret_password,
                                         trilha_error *err) {
  login *entry = find(target, false);
  *ret_password = NULL;
  if (entry == NULL) return TRILHA_OK;
  trilha_status status = ask_provider(entry, refused != NULL, err);
  lock_list();
  if (status == TRILHA_OK && entry->password != NULL) {
    /* A login that began before the password changed has yet to try the new one. */
    const bool falls_back = entry->falls_back && refused != NULL && strcmp(refused, entry->password) == 0;
    *ret_password = strdup(falls_back && entry->accepted != NULL ? entry->accepted : entry->password);
    if (*ret_password == NULL) status = trilha_error_no_memory(err);
  }
  unlock_list();
  return status;
}

bool trilha_pg_password_is_replaced(const trilha_pg_target *target) {
  const login *entry = find(target, false);
  lock_list();
  const bool replaced = entry != NULL && entry->password != NULL;
  unlock_list();
  return replaced;
}
