/* serve: keys from the URL of an identity provider, fetched by a thread of its own: no request ever waits for them.
 *
 * The set is replaced whole or not at all, so what a provider answers by mistake lets nobody in and nobody out. A token
 * whose key is not there asks for a new look, at most one a minute, whoever sends how many of them.
 */
#include "serve/jwks.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "base/periodic.h"
#include "fetch/fetch.h"

enum { FETCH_MS = 10000, LEAST_S = 60, REFRESH_S = 300 };
static const trilha_interval INTERVAL = {.ms = REFRESH_S * INT64_C(1000), .woken_ms = LEAST_S * INT64_C(1000)};

struct trilha_jwks {
  char *url, *ca_file, *proxy, *proxy_ca_file;
  const trilha_diagnostics *diagnostics;
  atomic_uint algorithms; /* allowed for tokens; only for warnings */
  trilha_periodic task;
  atomic_int_fast64_t fetched_s; /* Unix time of the last set that was taken over; 0: none yet */
  pthread_rwlock_t lock;
  trilha_keys *keys; /* under lock; NULL: none yet */
};

static void say(const trilha_jwks *j, trilha_status status, size_t count, const trilha_error *error) {
  trilha_fields fields = {0};
  if (status == TRILHA_OK) {
    trilha_fields_i64(&fields, "keys", (int64_t)count);
    trilha_emit(j->diagnostics, TRILHA_INFO, "serve.jwks_fetched", "the identity provider's keys were read", &fields);
  } else {
    trilha_fields_error(&fields, error);
    trilha_emit(j->diagnostics, TRILHA_WARNING, "serve.jwks_failed",
                "the identity provider's keys could not be fetched: the previous keys stay in use", &fields);
  }
}

void trilha_keys_report(const trilha_keys *keys, unsigned algorithms, const trilha_diagnostics *diagnostics) {
  const trilha_error *first = NULL;
  size_t skipped = trilha_keys_skipped(keys, &first);
  if (skipped > 0) {
    trilha_fields fields = {0};
    trilha_fields_i64(&fields, "keys", (int64_t)skipped);
    trilha_fields_error(&fields, first);
    trilha_emit(diagnostics, TRILHA_WARNING, "serve.keys_skipped",
                "weak or malformed keys of a key set were skipped; tokens signed with them are refused", &fields);
  }
  unsigned offered = trilha_keys_algorithms(keys);
  if (offered == 0 || (offered & algorithms) != 0) return;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "algorithm", trilha_algorithm_name(offered));
  trilha_emit(diagnostics, TRILHA_ERROR, "serve.keys_unusable",
              "no key of a key set fits serve.access.algorithms, so its tokens are refused: add the keys' algorithm",
              &fields);
}

static trilha_interval fetch_once(void *user) {
  trilha_jwks *j = user;
  TRILHA_BUFFER_SCOPED body;
  trilha_buffer_init(&body, 0);
  trilha_error error = {0};
  trilha_keys *keys = NULL;
  const trilha_fetch_request request = {.url = j->url,
                                        .https_only = true,
                                        .ca_file = j->ca_file,
                                        .proxy = {j->proxy, j->proxy_ca_file},
                                        .answer_bytes_max = TRILHA_KEY_FILE_MAX,
                                        .timeout_ms = FETCH_MS,
                                        .stop = &j->task.stopping};
  trilha_status status = trilha_fetch(&request, &body, &error);
  if (status == TRILHA_OK) status = trilha_keys_new(&keys, &error);
  if (status == TRILHA_OK)
    status = trilha_keys_add_set(keys, trilha_buffer_text(&body), "serve.access.jwks_url", &error);
  if (atomic_load(&j->task.stopping)) {
    trilha_keys_free(keys);
    return INTERVAL;
  }
  if (status == TRILHA_OK) trilha_keys_report(keys, atomic_load(&j->algorithms), j->diagnostics);
  say(j, status, keys == NULL ? 0 : trilha_keys_count(keys), &error);
  if (status == TRILHA_OK) {
    pthread_rwlock_wrlock(&j->lock);
    trilha_keys *old = j->keys;
    j->keys = keys;
    pthread_rwlock_unlock(&j->lock);
    keys = old;
    atomic_store(&j->fetched_s, trilha_clock_wall_us() / 1000000);
  }
  trilha_keys_free(keys);
  return INTERVAL;
}

static char *copy_of(trilha_text text) {
  return text.data == NULL ? NULL : strndup(text.data, text.size);
}

trilha_status trilha_jwks_start(trilha_text url, trilha_text ca_file, trilha_proxy proxy, unsigned algorithms,
                                const trilha_diagnostics *diagnostics, trilha_jwks **ret_jwks, trilha_error *err) {
  trilha_jwks *j = calloc(1, sizeof *j);
  if (j == NULL) return trilha_error_no_memory(err);
  trilha_periodic_init(&j->task, fetch_once, j);
  pthread_rwlock_init(&j->lock, NULL);
  j->diagnostics = diagnostics;
  atomic_init(&j->algorithms, algorithms);
  j->url = copy_of(url);
  j->ca_file = copy_of(ca_file);
  j->proxy = proxy.url == NULL ? NULL : strdup(proxy.url);
  j->proxy_ca_file = proxy.ca_file == NULL ? NULL : strdup(proxy.ca_file);
  const bool copied = j->url != NULL && (ca_file.data == NULL || j->ca_file != NULL) &&
                      (proxy.url == NULL || j->proxy != NULL) && (proxy.ca_file == NULL || j->proxy_ca_file != NULL);
  trilha_status status = copied ? TRILHA_OK : trilha_error_no_memory(err);
  if (status == TRILHA_OK) status = trilha_periodic_start(&j->task, 0, "keys cannot be fetched", err);
  if (status == TRILHA_OK)
    *ret_jwks = j;
  else
    trilha_jwks_stop(j);
  return status;
}

void trilha_jwks_refresh(trilha_jwks *jwks, unsigned algorithms) {
  if (jwks == NULL) return;
  atomic_store(&jwks->algorithms, algorithms);
  trilha_periodic_wake(&jwks->task, true);
}

trilha_token_verdict trilha_jwks_verify(trilha_jwks *j, const trilha_token_rules *rules, trilha_text token,
                                        int64_t now_us, trilha_token_identity *ret_identity) {
  pthread_rwlock_rdlock(&j->lock);
  trilha_token_verdict verdict =
      j->keys == NULL ? TRILHA_TOKEN_KEY : trilha_token_verify(j->keys, rules, token, now_us, ret_identity);
  pthread_rwlock_unlock(&j->lock);
  if (verdict == TRILHA_TOKEN_KEY) trilha_periodic_wake(&j->task, false);
  return verdict;
}

int64_t trilha_jwks_fetched_s(const trilha_jwks *jwks) {
  return atomic_load(&jwks->fetched_s);
}

void trilha_jwks_stop(trilha_jwks *j) {
  if (j == NULL) return;
  trilha_periodic_done(&j->task);
  trilha_keys_free(j->keys);
  pthread_rwlock_destroy(&j->lock);
  free(j->url);
  free(j->ca_file);
  free(j->proxy);
  free(j->proxy_ca_file);
  free(j);
}
