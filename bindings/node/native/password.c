/* A bus's password provider: a thread that is about to connect asks JavaScript, and waits for the answer.
 *
 * Locks and ownership: the session owns its node_password. A login has one provider in the process, but several buses
 * may share a login, so `attached` lists them and another takes over from one that closes. A provider's call takes no
 * lock but the session's, and JavaScript's answer takes none. */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "addon.h"
#include "trilha/password.h"

/* After this long, the connection tries the last password. A later answer serves the next one. */
enum { WAIT_MS = 1000, REFUSED_WAIT_MS = 5000 };

struct node_password {
  node_password *next;
  node_session *session;
  bool is_attached;
  bool may_be_called;               /* removing it failed for lack of memory, so it is never freed */
  _Atomic uint64_t asked, answered; /* numbers of requests */
  _Atomic bool muted;
  char url[];
};

static struct {
  pthread_mutex_t lock;
  node_password *first;
} attached = {PTHREAD_MUTEX_INITIALIZER, NULL};

/* The answer arrives through trilha_password_set(). */
static bool ask(void *user, bool refused, char *out, size_t size) {
  node_password *p = user;
  const uint64_t request = ++p->asked;
  *out = '\0';
  if (p->muted ||
      !node_message_send(p->session, NODE_PASSWORD_WANTED, request, trilha_text_of(refused ? "true" : "false")))
    return false;
  for (int left_ms = refused ? REFUSED_WAIT_MS : WAIT_MS; left_ms > 0 && p->answered < request && !p->muted; left_ms--)
    nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
  return false;
}

trilha_status node_password_attach(node_session *session, trilha_error *error) {
  node_password *p = session->password;
  if (p == NULL) return TRILHA_OK;
  pthread_mutex_lock(&attached.lock);
  p->next = attached.first;
  attached.first = p;
  const trilha_status status = trilha_password_provide(p->url, ask, p, error);
  pthread_mutex_unlock(&attached.lock);
  p->is_attached = true;
  return status;
}

/* Two strings can name one login, so every remaining provider is set again. */
void node_password_detach(node_session *session) {
  node_password *p = session->password;
  if (p == NULL || !p->is_attached) return;
  p->is_attached = false;
  p->muted = true;
  bool has_successor = false;
  pthread_mutex_lock(&attached.lock);
  node_password **link = &attached.first;
  while (*link != p) link = &(*link)->next;
  *link = p->next;
  for (const node_password *other = attached.first; other != NULL; other = other->next)
    has_successor |= strcmp(other->url, p->url) == 0;
  p->may_be_called = !has_successor && trilha_password_provide(p->url, NULL, NULL, NULL) != TRILHA_OK;
  for (node_password *other = attached.first; other != NULL; other = other->next)
    p->may_be_called |= trilha_password_provide(other->url, ask, other, NULL) != TRILHA_OK;
  pthread_mutex_unlock(&attached.lock);
}

void node_password_mute(node_session *session) {
  if (session->password != NULL) session->password->muted = true;
}

void node_password_free(node_session *session) {
  node_password_detach(session);
  if (session->password != NULL && !session->password->may_be_called) free(session->password);
  session->password = NULL;
}

static trilha_status set(node_session *session, uint64_t request, node_arguments *arguments, trilha_error *error) {
  const char *url = node_string(arguments, "url"), *password = node_string(arguments, "password");
  node_password *p = session->password;
  trilha_status status = node_check(arguments, error);
  if (p != NULL && (p->muted || request <= p->answered)) return status;
  if (status == TRILHA_OK && password != NULL) status = trilha_password_set(url, password, error);
  if (p != NULL) p->answered = request;
  if (p != NULL || status != TRILHA_OK || url == NULL) return status;
  p = calloc(1, sizeof *p + strlen(url) + 1);
  if (p == NULL) return node_no_memory(error);
  p->session = session;
  memcpy(p->url, url, strlen(url) + 1);
  session->password = p;
  return TRILHA_OK;
}

/* setPassword(session, request, arguments). The first call comes before "open", and gives the bus a provider. */
napi_value node_set_password(napi_env env, napi_callback_info info) {
  napi_value argv[3];
  node_session *session = node_session_of(env, info, argv, 3, false);
  if (session == NULL) return NULL;
  node_arguments arguments;
  trilha_error error = {0};
  (void)node_arguments_init(&arguments, env, argv[2]);
  const trilha_status status = set(session, node_id(env, argv[1]), &arguments, &error);
  node_arguments_done(&arguments);
  return status == TRILHA_OK ? NULL : node_error_value(env, &error, NULL);
}
