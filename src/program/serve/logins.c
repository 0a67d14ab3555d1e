/* serve/logins: gives the console the store in which instances share its logins. */
#include "trilha/logins.h"

#include "base/error.h"
#include "serve/serve_internal.h"

/* The overview must answer during an outage, so no request waits for a database that is known to be down. */
static trilha_status check_up(trilha_serve *serve, trilha_error *err) {
  pthread_mutex_lock(&serve->sample.mutex);
  const bool up = serve->sample.looked_ns == 0 || trilha_sample_is_up(&serve->sample);
  pthread_mutex_unlock(&serve->sample.mutex);
  return up ? TRILHA_OK : trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE", "the store does not answer");
}

static trilha_status store(void *user, trilha_text id, trilha_text value, int64_t lifetime_s, trilha_error *err) {
  trilha_serve *serve = user;
  const trilha_status status = check_up(serve, err);
  return status == TRILHA_OK ? trilha_login_store(serve->handle, id, value, lifetime_s, err) : status;
}

static trilha_status load(void *user, trilha_text id, trilha_buffer *value, trilha_error *err) {
  trilha_serve *serve = user;
  char *text = NULL;
  trilha_status status = check_up(serve, err);
  if (status == TRILHA_OK) status = trilha_login_load(serve->handle, id, &text, err);
  if (text != NULL) trilha_buffer_add_string(value, text);
  trilha_free(text);
  return status == TRILHA_OK ? trilha_buffer_check(value, err) : status;
}

trilha_console_logins trilha_serve_logins(trilha_serve *serve) {
  return (trilha_console_logins){store, load, serve};
}
