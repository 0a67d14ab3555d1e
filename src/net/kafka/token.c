/* kafka/token: reads a token from its file or program, and renews it before it expires.
 *
 * Each Kafka client has a renewer with one thread, which owns the renewer's token and times. Clients with the same
 * settings share a cache, whose mutex is never held while a token is read. */
#include "kafka/token.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/child.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/periodic.h"
#include "json/json.h"
#include "os/os.h"

enum { TOKEN_BYTES_MOST = 32768, PROGRAM_MS = 30000, STOP_CHECK_MS = 100 };
enum { FILE_EVERY_MS = 1000, RETRY_LEAST_MS = 500, RETRY_MOST_MS = 30000 };
enum { ASSUMED_LIFE_MS = 300000, LIFE_MOST_S = 366 * 86400 };
#define CODE "KAFKA_TOKEN_UNAVAILABLE"

typedef struct token {
  int64_t expires_ms, renew_ms; /* wall clock, as the issuer and librdkafka count */
  char text[TOKEN_BYTES_MOST + 1];
} token;

struct trilha_kafka_token_cache {
  pthread_mutex_t mutex;
  token last;
};

struct trilha_kafka_renewer {
  const trilha_kafka_settings *settings;
  const trilha_diagnostics *diagnostics;
  rd_kafka_t *rk;
  trilha_periodic task;
  bool failing;
  int64_t expires_ms, renew_ms; /* of the client's token */
  token next;
};

static int64_t now_ms(void) {
  return trilha_clock_wall_us() / 1000;
}

struct trilha_kafka_token_cache *trilha_kafka_token_cache_new(void) {
  struct trilha_kafka_token_cache *cache = calloc(1, sizeof *cache);
  if (cache != NULL) pthread_mutex_init(&cache->mutex, NULL);
  return cache;
}

void trilha_kafka_token_cache_clear(struct trilha_kafka_token_cache *cache) {
  pthread_mutex_lock(&cache->mutex);
  explicit_bzero(&cache->last, sizeof cache->last);
  pthread_mutex_unlock(&cache->mutex);
}

void trilha_kafka_token_cache_free(struct trilha_kafka_token_cache *take_cache) {
  if (take_cache == NULL) return;
  trilha_kafka_token_cache_clear(take_cache);
  pthread_mutex_destroy(&take_cache->mutex);
  free(take_cache);
}

/* --- reading ---------------------------------------------------------------------------------------------------- */

static trilha_status refuse(const trilha_kafka_settings *s, const char *fault, trilha_error *err) {
  if (s->token_file != NULL)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, CODE, "kafka.sasl.token_file (%s) %s", s->token_file, fault);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, CODE,
                          "kafka.sasl.token_command (%s) %s; its output may be secret, so run it yourself to see it",
                          s->token_command[0], fault);
}

/* O_NONBLOCK: a named pipe without a writer must not hang the client. */
static trilha_status read_file(const trilha_kafka_settings *s, trilha_buffer *out, trilha_error *err) {
  const int fd = open(s->token_file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  char piece[4096];
  ssize_t size = fd < 0 ? -1 : 1;
  while (size > 0 && out->size <= TRILHA_CHILD_LINE_MAX && out->failed == TRILHA_OK)
    if ((size = read(fd, piece, sizeof piece)) > 0) trilha_buffer_append(out, piece, (size_t)size);
  trilha_error cause = {0};
  if (size < 0) trilha_error_set_errno(&cause, TRILHA_IO, CODE, errno, "cannot be read");
  if (fd >= 0) close(fd);
  if (size < 0) return refuse(s, cause.text, err);
  const trilha_text text = trilha_buffer_text(out);
  if (size == 0 && (!trilha_utf8_valid(text.data, text.size) || trilha_text_find(text, '\0') != NULL))
    return refuse(s, "is not UTF-8 text; save the file as UTF-8", err);
  return trilha_buffer_check(out, err);
}

static trilha_status run_program(trilha_kafka_renewer *r, trilha_buffer *out, trilha_error *err) {
  const trilha_deadline end = trilha_deadline_in_ms(PROGRAM_MS);
  trilha_error cause = {0};
  trilha_cli_child child;
  trilha_cli_child_init(&child, -1);
  if (trilha_cli_child_start(&child, r->settings->token_command, true, &cause) == TRILHA_OK) {
    trilha_cli_news news = TRILHA_CHILD_LATE;
    while (news == TRILHA_CHILD_LATE && !trilha_deadline_passed(end) && !atomic_load(&r->task.stopping))
      news = trilha_cli_child_feed(&child, TRILHA_TEXT(""), trilha_deadline_in_ms(STOP_CHECK_MS));
    trilha_buffer_add_text(out, trilha_buffer_text(&child.said));
    const int status = trilha_cli_child_end(&child, 0); /* -1 in a process that ignores SIGCHLD */
    if (news == TRILHA_CHILD_LATE)
      trilha_error_set(&cause, TRILHA_IO, CODE, "did not end within %d seconds", PROGRAM_MS / 1000);
    else if (news != TRILHA_CHILD_ENDED)
      trilha_error_set(&cause, TRILHA_IO, CODE, "wrote more than %d bytes", TRILHA_CHILD_LINE_MAX);
    else if (status > 0)
      trilha_error_set(&cause, TRILHA_IO, CODE, "ended with %s %d", WIFEXITED(status) ? "exit status" : "signal",
                       WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
  } else {
    trilha_error_set(err, TRILHA_UNAVAILABLE, CODE, "kafka.sasl.token_command: %s", cause.text);
  }
  trilha_cli_child_done(&child);
  return cause.status != TRILHA_OK ? refuse(r->settings, cause.text, err) : trilha_buffer_check(out, err);
}

/* The whole part of a member that is a number, or a string that holds one. -1: there is none. */
static int64_t seconds_in(const trilha_json_document *document, const char *name) {
  const trilha_json_value *value = trilha_json_member(document->values, name);
  if (value == NULL || (value->type != TRILHA_JSON_NUMBER && value->type != TRILHA_JSON_STRING)) return -1;
  int64_t seconds = 0;
  size_t i = 0;
  for (; i < value->size && i < 12 && value->u.text[i] >= '0' && value->u.text[i] <= '9'; i++)
    seconds = seconds * 10 + (value->u.text[i] - '0');
  return i > 0 && (i == value->size || value->u.text[i] == '.') ? seconds : -1;
}

static trilha_json_document *parse(trilha_text json) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  trilha_json_document *document = NULL;
  return trilha_json_parse(json, &limits, &document, NULL, NULL) == TRILHA_OK ? document : NULL;
}

/* The `exp` claim of a JWT; -1 for any other token. The broker verifies the signature. */
static int64_t claimed_expiry_s(const char *text) {
  const char *claims = strchr(text, '.');
  if (claims == NULL) return -1;
  const trilha_text encoded = {claims + 1, strcspn(claims + 1, ".")};
  unsigned char *json = malloc(encoded.size + 1);
  size_t size = 0;
  const bool decoded = json != NULL && trilha_base64_decode(encoded, json, &size);
  trilha_json_document *document = decoded ? parse((trilha_text){(const char *)json, size}) : NULL;
  const int64_t seconds = document == NULL ? -1 : seconds_in(document, "exp");
  trilha_json_document_free(document);
  free(json);
  return seconds;
}

static bool is_visible(char c) {
  return c > ' ' && c <= '~';
}

/* Takes the token alone, or the JSON response of an OAuth token endpoint. */
static trilha_status interpret(const trilha_kafka_settings *s, trilha_text given, token *t, trilha_error *err) {
  if (given.size >= 3 && memcmp(given.data, "\xEF\xBB\xBF", 3) == 0) /* a byte order mark */
    given = (trilha_text){given.data + 3, given.size - 3};
  while (given.size > 0 && strchr(" \t\r\n", given.data[given.size - 1]) != NULL) given.size--;
  while (given.size > 0 && strchr(" \t\r\n", given.data[0]) != NULL)
    given = (trilha_text){given.data + 1, given.size - 1};
  const bool is_json = given.size > 0 && given.data[0] == '{';
  trilha_json_document *response = is_json ? parse(given) : NULL;
  if (is_json)
    given = response == NULL ? (trilha_text){0} : trilha_json_member_string(response->values, "access_token");
  const int64_t now = now_ms(), life_s = response == NULL ? -1 : seconds_in(response, "expires_in");
  bool valid = given.size > 0 && given.size <= TOKEN_BYTES_MOST;
  for (size_t i = 0; valid && i < given.size; i++) valid = is_visible(t->text[i] = given.data[i]);
  trilha_json_document_free(response);
  if (!valid)
    return refuse(s, "gave no token: expected one word of at most 32 KiB, or a JSON object with access_token", err);
  t->text[given.size] = '\0';
  const int64_t claimed_s = claimed_expiry_s(t->text);
  t->expires_ms = claimed_s >= 0 ? claimed_s * 1000 : now + (life_s >= 0 ? life_s * 1000 : ASSUMED_LIFE_MS);
  if (t->expires_ms <= now) return refuse(s, "gave a token that has expired, by this machine's clock", err);
  if (t->expires_ms > now + LIFE_MOST_S * INT64_C(1000)) t->expires_ms = now + LIFE_MOST_S * INT64_C(1000);
  t->renew_ms = s->token_file != NULL ? now + FILE_EVERY_MS : now + (t->expires_ms - now) / 2;
  if (t->renew_ms < now + RETRY_LEAST_MS) t->renew_ms = now + RETRY_LEAST_MS;
  return TRILHA_OK;
}

static trilha_status obtain(trilha_kafka_renewer *r, trilha_error *err) {
  const trilha_kafka_settings *s = r->settings;
  struct trilha_kafka_token_cache *cache = s->token_cache;
  pthread_mutex_lock(&cache->mutex);
  r->next = cache->last;
  pthread_mutex_unlock(&cache->mutex);
  if (now_ms() < r->next.renew_ms && now_ms() < r->next.expires_ms) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED given = {0};
  trilha_status status = s->token_file != NULL ? read_file(s, &given, err) : run_program(r, &given, err);
  if (status == TRILHA_OK) status = interpret(s, trilha_buffer_text(&given), &r->next, err);
  pthread_mutex_lock(&cache->mutex);
  if (status == TRILHA_OK)
    cache->last = r->next;
  else
    r->next = cache->last;
  pthread_mutex_unlock(&cache->mutex);
  return status;
}

/* --- renewing --------------------------------------------------------------------------------------------------- */

static trilha_status install(trilha_kafka_renewer *r, trilha_error *err) {
  const trilha_kafka_settings *s = r->settings;
  char why[256];
  if (rd_kafka_oauthbearer_set_token(r->rk, r->next.text, r->next.expires_ms, "trilha", s->extensions,
                                     s->extension_count, why, sizeof why) != RD_KAFKA_RESP_ERR_NO_ERROR)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, CODE, "librdkafka refuses the token or kafka.sasl.extensions: %s",
                            why);
  r->expires_ms = r->next.expires_ms;
  r->renew_ms = r->next.renew_ms;
  return TRILHA_OK;
}

static void report(const trilha_kafka_renewer *r, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_error(&fields, error);
  trilha_fields_i64(&fields, "expires_in_s", (r->expires_ms - now_ms()) / 1000);
  if (r->diagnostics != NULL)
    trilha_emit(r->diagnostics, TRILHA_WARNING, "kafka.token_not_renewed",
                "the Kafka token could not be renewed; the current one is used until it expires", &fields);
}

/* Retries come faster as the expiry nears. */
static void renew(trilha_kafka_renewer *r) {
  trilha_error error = {0};
  if (obtain(r, &error) == TRILHA_OK) install(r, &error);
  if (atomic_load(&r->task.stopping)) return;
  if (error.status != TRILHA_OK && !r->failing) report(r, &error);
  r->failing = error.status != TRILHA_OK;
  if (!r->failing) return;
  const int64_t left_ms = r->expires_ms - now_ms();
  const int64_t pause_ms = left_ms <= 0 ? FILE_EVERY_MS : left_ms / 4 + RETRY_LEAST_MS;
  if (left_ms <= 0) rd_kafka_oauthbearer_set_token_failure(r->rk, error.text);
  r->renew_ms = now_ms() + (pause_ms < RETRY_MOST_MS ? pause_ms : RETRY_MOST_MS);
}

/* Runs every second, because the wall clock can jump. */
static trilha_interval renew_when_due(void *user) {
  trilha_kafka_renewer *r = user;
  if (now_ms() >= r->renew_ms) renew(r);
  const int64_t left_ms = r->renew_ms - now_ms();
  return (trilha_interval){.ms = left_ms < FILE_EVERY_MS ? left_ms : FILE_EVERY_MS};
}

/* The thread takes no signal: they belong to the application. */
static trilha_status start_thread(trilha_kafka_renewer *r, trilha_error *err) {
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  const trilha_status status = trilha_periodic_start(&r->task, 0, "a thread could not be started", err);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return status;
}

trilha_status trilha_kafka_renewer_start(const trilha_kafka_settings *settings, rd_kafka_t *rk,
                                         const trilha_diagnostics *diagnostics, trilha_kafka_renewer **ret_renewer,
                                         trilha_error *err) {
  trilha_kafka_renewer *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(err);
  trilha_periodic_init(&r->task, renew_when_due, r);
  r->settings = settings;
  r->diagnostics = diagnostics;
  r->rk = rk;
  trilha_error own = {0};
  /* A token that is due but still valid will do; the thread then retries, and reports the failure. */
  if (obtain(r, &own) != TRILHA_OK && r->next.expires_ms > now_ms() + RETRY_LEAST_MS) trilha_error_clear(&own);
  if (own.status == TRILHA_OK && install(r, &own) == TRILHA_OK) start_thread(r, &own);
  if (own.status == TRILHA_OK)
    *ret_renewer = r;
  else
    trilha_kafka_renewer_stop(r);
  return trilha_error_copy(err, &own);
}

void trilha_kafka_renewer_stop(trilha_kafka_renewer *take_renewer) {
  if (take_renewer == NULL) return;
  trilha_periodic_done(&take_renewer->task);
  explicit_bzero(&take_renewer->next, sizeof take_renewer->next);
  free(take_renewer);
}
