/* archive/credentials: a bucket's credentials, from the settings, a file or a program.
 *
 * A credentials file and a program give the JSON of AWS's credential_process. The file is read before every request.
 * The program runs when its credentials are about to expire. Every source is also read when the server refuses the
 * credentials. Threads may read a source at the same time; the last result stays. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "archive/s3_internal.h"
#include "base/child.h"
#include "input/input.h"
#include "json/json.h"

enum { FILE_MAX = 65536, PROGRAM_MS = 60000, LAST_WORDS_MAX = 300 };
static const int64_t renew_ahead_us = 300000000, try_again_us = 10000000;

static void wipe(trilha_buffer *secret) {
  if (secret->data != NULL) explicit_bzero(secret->data, secret->capacity);
  trilha_buffer_done(secret);
}

static trilha_status read_private_file(const char *setting, const char *path, trilha_buffer *out, trilha_error *err) {
  struct stat about = {0};
  if (!trilha_buffer_reserve(out, FILE_MAX)) return trilha_error_no_memory(err);
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  const ssize_t size = fd >= 0 && fstat(fd, &about) == 0 ? read(fd, out->data, FILE_MAX) : -1;
  const int cause = errno;
  if (fd >= 0) close(fd);
  if (size < 0)
    return trilha_error_set_errno(err, TRILHA_IO, "FILE_READ", cause, "cannot read archive.s3.%s %s", setting, path);
  if (!trilha_input_is_private(&about))
    return trilha_error_set(err, TRILHA_DENIED, "KEY_FILE_OPEN_TO_OTHERS",
                            "%s may be read by others: " TRILHA_INPUT_PRIVATE_FIX, path);
  out->size = (size_t)size;
  out->data[size] = '\0';
  return trilha_input_decode(out, path, err);
}

/* A control character would end an HTTP header. */
static bool copy_value(char *out, size_t room, trilha_text value) {
  for (size_t i = 0; i < value.size; i++)
    if ((unsigned char)value.data[i] < ' ') return false;
  if (value.size >= room) return false;
  memset(out, 0, room);
  if (value.size > 0) memcpy(out, value.data, value.size);
  return true;
}

trilha_status trilha_archive_read_secret_file(const char *path, trilha_archive_credentials *c, trilha_error *err) {
  trilha_buffer text = {0};
  trilha_status status = read_private_file("secret_access_key_file", path, &text, err);
  const char *line = status == TRILHA_OK ? trilha_buffer_text(&text).data : "";
  line += strspn(line, " \t\r\n"); /* a pasted key often has blanks around it */
  trilha_text secret = {line, strcspn(line, "\r\n")};
  while (secret.size > 0 && (line[secret.size - 1] == ' ' || line[secret.size - 1] == '\t')) secret.size--;
  if (status == TRILHA_OK &&
      (secret.size == 0 || !copy_value(c->secret_access_key, sizeof c->secret_access_key, secret)))
    status = trilha_error_set(err, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                              "the first line of %s must be the secret access key", path);
  wipe(&text);
  return status;
}

/* --- the JSON of credential_process ------------------------------------------------------------------------------- */

#define COPY(member, name) copy_value(c->member, sizeof c->member, trilha_json_member_string(object, name))

/* Returns what is wrong, or NULL. `aws sts` prints the same members inside "Credentials". The
 * endpoints of ECS and EKS call the session token "Token". */
static const char *read_members(const trilha_json_value *object, trilha_archive_credentials *c) {
  const trilha_json_value *version = trilha_json_member(object, "Version");
  if (version != NULL && (version->type != TRILHA_JSON_NUMBER || !trilha_text_is(trilha_json_text(version), "1")))
    return "has a Version other than 1";
  if (trilha_json_member(object, "Credentials") != NULL) object = trilha_json_member(object, "Credentials");
  if (!COPY(access_key_id, "AccessKeyId") || !COPY(secret_access_key, "SecretAccessKey") ||
      !COPY(session_token, "SessionToken") || (*c->session_token == '\0' && !COPY(session_token, "Token")))
    return "has a value that is too long or holds a control character";
  if (*c->access_key_id == '\0' || *c->secret_access_key == '\0') return "lacks AccessKeyId or SecretAccessKey";
  const trilha_json_value *expiration = trilha_json_member(object, "Expiration");
  c->expires_us = INT64_MAX;
  if (expiration == NULL || expiration->type == TRILHA_JSON_NULL) return NULL;
  return expiration->type == TRILHA_JSON_STRING && trilha_timestamp_parse(trilha_json_text(expiration), &c->expires_us)
             ? NULL
             : "has an Expiration that is no RFC 3339 time";
}

static trilha_status parse(trilha_text json, const char *kind, const char *name, trilha_archive_credentials *c,
                           trilha_error *err) {
  trilha_json_document *document = NULL;
  const trilha_status status = trilha_json_parse(json, NULL, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  const char *wrong = status == TRILHA_OK ? read_members(document->values, c) : "is no JSON";
  trilha_json_document_free(document);
  if (wrong == NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "ARCHIVE_DENIED",
                          "%s %s %s; it must be {\"Version\": 1, \"AccessKeyId\": \"…\", \"SecretAccessKey\": \"…\"}, "
                          "with SessionToken and Expiration for temporary credentials",
                          kind, name, wrong);
}

static trilha_status read_file(const char *path, trilha_archive_credentials *c, trilha_error *err) {
  trilha_buffer text = {0};
  trilha_status status = read_private_file("credentials_file", path, &text, err);
  if (status == TRILHA_OK) status = parse(trilha_buffer_text(&text), "the credentials file", path, c, err);
  wipe(&text);
  return status;
}

static trilha_status program_failed(trilha_cli_child *child, const char *name, const char *how, trilha_error *err) {
  for (size_t i = 0; i < child->tail.size; i++)
    if ((unsigned char)child->tail.data[i] < ' ') child->tail.data[i] = ' ';
  trilha_text words = trilha_utf8_suffix(trilha_buffer_text(&child->tail), LAST_WORDS_MAX);
  while (words.size > 0 && words.data[words.size - 1] == ' ') words.size--;
  if (!trilha_utf8_valid(words.data, words.size)) words.size = 0;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "ARCHIVE_DENIED", "the credential process %s %s%s%.*s", name, how,
                          words.size > 0 ? ": " : "", (int)words.size, words.data);
}

static trilha_status run_program(char *words, size_t count, trilha_deadline deadline, trilha_archive_credentials *c,
                                 trilha_error *err) {
  char *argv[TRILHA_ARCHIVE_PROCESS_WORDS_MAX + 1] = {words};
  for (size_t i = 1; i < count; i++) argv[i] = argv[i - 1] + strlen(argv[i - 1]) + 1;
  trilha_cli_child child;
  trilha_buffer output = {0};
  trilha_cli_child_init(&child, -1);
  trilha_status status = trilha_cli_child_start(&child, argv, true, err);
  if (status == TRILHA_OK) {
    const trilha_cli_news news = trilha_cli_child_feed(
        &child, TRILHA_TEXT(""), trilha_deadline_earlier(deadline, trilha_deadline_in_ms(PROGRAM_MS)));
    trilha_buffer_add_text(&output, trilha_buffer_text(&child.said));
    const int ended = trilha_cli_child_end(&child, 0); /* -1 where the application reaps all children itself */
    if (news == TRILHA_CHILD_NO_MEMORY || output.failed != TRILHA_OK)
      status = trilha_error_no_memory(err);
    else if (news != TRILHA_CHILD_ENDED)
      status =
          program_failed(&child, words, news == TRILHA_CHILD_LATE ? "did not end in time" : "printed too much", err);
    else if (ended != -1 && !(WIFEXITED(ended) && WEXITSTATUS(ended) == 0))
      status = program_failed(&child, words, "failed", err);
    else
      status = parse(trilha_buffer_text(&output), "the output of the credential process", words, c, err);
  }
  wipe(&output);
  wipe(&child.said);
  trilha_cli_child_done(&child);
  return status;
}

/* --- renewing ----------------------------------------------------------------------------------------------------- */

bool trilha_archive_credentials_have_source(const trilha_archive_settings *s) {
  return *s->credentials_file != '\0' || s->process_words > 0;
}

/* Unless the handle has been given other settings meanwhile. */
static void share(trilha_archive *a, const trilha_archive_settings *s) {
  pthread_mutex_lock(&a->mutex);
  if (a->settings != NULL && a->settings->generation == s->generation) a->settings->credentials = s->credentials;
  pthread_mutex_unlock(&a->mutex);
}

/* Credentials that live for less than twice renew_ahead_us are renewed in the middle of their life. */
static int64_t renewal_time(int64_t expires_us) {
  const int64_t half_us = (expires_us - trilha_clock_wall_us()) / 2;
  return expires_us - (half_us < renew_ahead_us ? half_us : renew_ahead_us);
}

static trilha_status read_source(trilha_archive *a, trilha_archive_settings *s, trilha_deadline deadline,
                                 bool *ret_changed, trilha_error *err) {
  trilha_archive_credentials c = s->credentials;
  trilha_status status = TRILHA_OK;
  if (*s->credentials_file != '\0') {
    status = read_file(s->credentials_file, &c, err);
  } else if (s->process_words > 0) {
    status = run_program(s->credential_process, s->process_words, deadline, &c, err);
    c.renew_at_us = renewal_time(c.expires_us);
  } else if (*s->secret_access_key_file != '\0') {
    status = trilha_archive_read_secret_file(s->secret_access_key_file, &c, err);
  }
  if (status == TRILHA_OK) {
    *ret_changed = strcmp(c.access_key_id, s->credentials.access_key_id) != 0 ||
                   strcmp(c.secret_access_key, s->credentials.secret_access_key) != 0 ||
                   strcmp(c.session_token, s->credentials.session_token) != 0;
    s->credentials = c;
    share(a, s);
  }
  explicit_bzero(&c, sizeof c);
  return status;
}

/* Retriable, because whatever provides the credentials may recover. */
static trilha_status source_failed(const trilha_archive_object *object, const trilha_error *cause, trilha_error *err) {
  if (cause->status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  return trilha_archive_fail(object, TRILHA_UNAVAILABLE, "ARCHIVE_DENIED", cause->text, err);
}

trilha_status trilha_archive_credentials_renew(trilha_archive *a, trilha_archive_settings *s,
                                               const trilha_archive_object *object, bool *ret_changed,
                                               trilha_error *err) {
  trilha_error cause = {0};
  return read_source(a, s, object->deadline, ret_changed, &cause) == TRILHA_OK ? TRILHA_OK
                                                                               : source_failed(object, &cause, err);
}

trilha_status trilha_archive_credentials_get(trilha_archive *a, trilha_archive_settings *s,
                                             const trilha_archive_object *object, trilha_error *err) {
  trilha_archive_credentials *c = &s->credentials;
  if (*s->problem != '\0') return trilha_archive_fail(object, TRILHA_DENIED, "ARCHIVE_DENIED", s->problem, err);
  const bool has_key = *c->access_key_id != '\0' && *c->secret_access_key != '\0';
  if (!trilha_archive_credentials_have_source(s))
    return has_key ? TRILHA_OK
                   : trilha_archive_fail(object, TRILHA_DENIED, "ARCHIVE_DENIED",
                                         "no credentials; set archive.s3.access_key_id and secret_access_key, "
                                         "credentials_file or credential_process in trilha.yaml, call "
                                         "trilha_archive_configure(), or give Node's openBus() the option `archive`",
                                         err);
  const int64_t now = trilha_clock_wall_us();
  const bool usable = has_key && now < c->expires_us;
  if (usable && now < c->renew_at_us) return TRILHA_OK;
  if (usable && s->process_words > 0) { /* other requests use these meanwhile, and also if the program fails */
    c->renew_at_us = now + try_again_us;
    share(a, s);
  }
  trilha_error cause = {0};
  bool changed = false;
  const trilha_status status = read_source(a, s, object->deadline, &changed, &cause);
  return status == TRILHA_OK || usable ? TRILHA_OK : source_failed(object, &cause, err);
}
