/* relay: an outage kills no message, and a bad message still ends dead. Pauses last a millisecond, so a few dozen runs
 * stand for days. */
#include <arpa/inet.h>
#include <stdatomic.h>
#include <unistd.h>

#include "relay/destination.h"
#include "relay/sending.h"
#include "trilha/breaker.h"
#include "trilha/reaction.h"
#include "trilha/webhook.h"

enum { LANES = 12, ATTEMPTS = 10 };

/* Fails every message whose key begins with `failing`; "" is all of them. */
typedef struct receiver {
  destination accepted;
  const char *_Atomic failing;
  _Atomic trilha_status status;
  _Atomic int64_t retry_after_ms;
  const char *_Atomic code; /* NULL: "NO" */
  atomic_int requests;
} receiver;

static void answer(void *user, const trilha_envelope *e, trilha_sending *sending) {
  receiver *r = user;
  trilha_send_result result = {0};
  const char *failing = r->failing;
  if (failing != NULL && strncmp(e->aggregate_key.data, failing, strlen(failing)) == 0) {
    result = (trilha_send_result){.status = r->status, .retry_after_ms = r->retry_after_ms};
    const char *code = r->code;
    snprintf(result.error.code, sizeof result.error.code, "%s", code != NULL ? code : "NO");
  } else {
    result.status = receive(&r->accepted, e, &result.error);
  }
  r->requests++;
  trilha_sending_done(sending, &result);
}

typedef struct scene {
  trilha_producer p;
  trilha_outbox *outbox;
  receiver r;
  trilha_transport transport;
  trilha_relay_options options;
} scene;

static scene *open_scene(const trilha_fixture *f, const char *failing, trilha_status status) {
  scene *s = calloc(1, sizeof *s);
  assert_non_null(s);
  s->p = trilha_producer_open(f, true);
  s->outbox = trilha_producer_outbox(f);
  pthread_mutex_init(&s->r.accepted.lock, NULL);
  s->r.failing = failing;
  s->r.status = status;
  s->transport = (trilha_transport){
      .destination = TRILHA_TEXT("everything"), .begin = answer, .user = &s->r, .guarantee = TRILHA_GUARANTEE_DURABLE};
  s->options = fast(f, &s->transport, 1);
  return s;
}

static void close_scene(scene *s) {
  trilha_outbox_close(s->outbox);
  trilha_producer_close(&s->p);
  pthread_mutex_destroy(&s->r.accepted.lock);
  free(s);
}

static void fill(scene *s, const char *prefix, int lanes, int each) {
  trilha_producer_run(&s->p, "BEGIN");
  for (int i = 0; i < lanes * each; i++) {
    char key[32];
    trilha_enqueued said;
    snprintf(key, sizeof key, "%s%d", prefix, i % lanes);
    const trilha_message message = trilha_producer_message("acme", key);
    CHECKED(trilha_producer_enqueue(&s->p, &message, &said, error));
  }
  trilha_producer_run(&s->p, "COMMIT");
}

static int64_t dead(const scene *s) {
  return trilha_producer_count(&s->p, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'X'");
}

static int64_t waiting(const scene *s) {
  return trilha_producer_count(&s->p, "SELECT count(*) FROM {p}outbox_lane WHERE state <> 'X'");
}

static void close_breakers(scene *s) {
  trilha_producer_run(&s->p, "DELETE FROM {p}outbox_breaker");
  trilha_producer_run(&s->p, "DELETE FROM {p}outbox_tenant_breaker");
}

static void postpone_lanes(scene *s) {
  trilha_producer_run(&s->p, s->p.pg != NULL ? "UPDATE {p}outbox_lane SET due_at = '3000-01-01'"
                                             : "UPDATE {p}outbox_lane SET due_us = 32503680000000000");
}

static int64_t postponed(const scene *s) {
  return trilha_producer_count(&s->p, s->p.pg != NULL
                                          ? "SELECT count(*) FROM {p}outbox_lane WHERE due_at = '3000-01-01'"
                                          : "SELECT count(*) FROM {p}outbox_lane WHERE due_us = 32503680000000000");
}

static trilha_status keep_open(void *user, const trilha_outbox_breaker *b) {
  *(bool *)user = b->open;
  return TRILHA_OK;
}

static bool is_open(const scene *s) {
  bool open = false;
  CHECKED(trilha_outbox_breakers(s->outbox, keep_open, &open, error));
  return open;
}

static trilha_status count_held(void *user, const trilha_outbox_lane *lane) {
  *(int *)user += lane->held.data != NULL;
  return TRILHA_OK;
}

static int held_for(const scene *s, const char *code) {
  const trilha_outbox_lanes_filter filter = {.error_code = trilha_text_of(code)};
  int lanes = 0;
  CHECKED(trilha_outbox_lanes(s->outbox, &filter, count_held, &lanes, error));
  return lanes;
}

#define WAIT_UNTIL(condition)                                      \
  do {                                                             \
    trilha_deadline patience = trilha_deadline_in_ms(PATIENCE_MS); \
    while (!(condition)) {                                         \
      assert_false(trilha_deadline_passed(patience));              \
      trilha_clock_sleep_ms(5);                                    \
    }                                                              \
  } while (0)

typedef struct running {
  trilha_relay *relay;
  pthread_t thread;
} running;

static running start(const scene *s, unsigned workers) {
  running r;
  trilha_relay_options options = s->options;
  options.once = false;
  options.workers = workers;
  CHECKED(trilha_relay_new(&options, &r.relay, error));
  assert_int_equal(pthread_create(&r.thread, NULL, run_relay, r.relay), 0);
  return r;
}

static void stop(running *r) {
  trilha_relay_stop(r->relay);
  pthread_join(r->thread, NULL);
  trilha_relay_free(r->relay);
}

static void expect_in_order(scene *s, int lanes, int each) {
  int64_t last[LANES] = {0};
  assert_int_equal(s->r.accepted.count, lanes * each);
  for (size_t i = 0; i < s->r.accepted.count; i++) {
    const seen *m = &s->r.accepted.items[i];
    assert_int_equal(m->sequence, ++last[strtol(m->key, NULL, 10)]);
  }
}

/* Two workers meet a destination that fails for more requests than all lanes have attempts; then it returns. */
static void survive(void **state, trilha_status status, int lanes, unsigned attempts) {
  scene *s = open_scene(*state, "", status);
  s->options.attempts_max = attempts;
  fill(s, "", lanes, 2);
  drain_with(s->options, 1); /* so that several lanes have failed, however the two are scheduled */
  running r = start(s, 2);
  WAIT_UNTIL(s->r.requests > lanes * (int)attempts + 2);
  stop(&r);
  assert_int_equal(dead(s), 0);
  assert_true(is_open(s));
  assert_int_equal(held_for(s, "BREAKER_OPEN"), lanes); /* with no worker left */
  int before = s->r.requests;
  r = start(s, 2);
  WAIT_UNTIL(s->r.requests > before);
  s->r.failing = NULL;
  WAIT_UNTIL(waiting(s) == 0);
  stop(&r);
  expect_in_order(s, lanes, 2);
  assert_false(is_open(s));
  close_scene(s);
}

static void a_single_lane_survives_an_outage_and_drains(void **state) {
  survive(state, TRILHA_TIMEOUT, 1, ATTEMPTS);
}

static void many_lanes_survive_an_outage_with_a_single_attempt_each(void **state) {
  survive(state, TRILHA_UNAVAILABLE, LANES, 1);
}

static void errors_on_several_lanes_are_an_outage(void **state) {
  survive(state, TRILHA_IO, 2, ATTEMPTS);
}

static void refusals_on_every_lane_kill_nothing(void **state) {
  survive(state, TRILHA_INVALID, LANES, 1);
}

static void runs_that_end_share_the_breaker(void **state) {
  scene *s = open_scene(*state, "", TRILHA_UNAVAILABLE);
  fill(s, "", 1, 1);
  while (s->r.requests <= ATTEMPTS && dead(s) == 0) drain_with(s->options, 1);
  assert_int_equal(dead(s), 0);
  s->r.failing = NULL;
  assert_int_equal(drain_with(s->options, 1).sent, 1);
  close_scene(s);
}

static void messages_refused_before_the_breaker_opened_are_revived(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  fill(s, "", 4, 1);
  assert_int_equal(drain_with(s->options, 1).dead, 4);
  fill(s, "late", 1, 1);
  drain_with(s->options, 1);
  assert_int_equal(dead(s), 0);
  assert_int_equal(trilha_producer_count(&s->p, "SELECT sum(attempts) FROM {p}outbox_lane"), 0);
  s->r.failing = NULL;
  assert_int_equal(drain_with(s->options, 1).sent, 5);
  close_scene(s);
}

/* Another worker's probe closes the breaker while this one is under way. */
static void fail_after_the_breaker_closed(void *user, const trilha_envelope *e, trilha_sending *sending) {
  scene *s = user;
  close_breakers(s);
  answer(&s->r, e, sending);
}

static void a_probe_that_is_settled_after_the_outage_uses_no_attempt(void **state) {
  scene *s = open_scene(*state, "", TRILHA_UNAVAILABLE);
  s->options.attempts_max = 1;
  s->r.retry_after_ms = 3600000;
  fill(s, "", 1, 1);
  drain_with(s->options, 1);
  CHECKED(trilha_outbox_probe(s->outbox, TRILHA_TEXT("everything"), TRILHA_TEXT("application"), (trilha_text){0}, NULL,
                              error));
  s->r.retry_after_ms = 0;
  s->transport.begin = fail_after_the_breaker_closed;
  s->transport.user = s;
  drain_with(s->options, 1);
  assert_int_equal(s->r.requests, 2);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

static void answer_for_one_tenant(void *user, const trilha_envelope *e, trilha_sending *sending) {
  trilha_sending_hold_only_tenant(sending);
  answer(user, e, sending);
}

static int64_t tenants_that_are(const scene *s, const char *state) {
  char sql[128];
  snprintf(sql, sizeof sql, "SELECT count(*) FROM {p}outbox_tenant_breaker WHERE state = '%s'", state);
  return trilha_producer_count(&s->p, sql);
}

/* One tenant is held with one message, and its probe is due. The destination's own breaker is closed. */
static scene *open_with_a_held_tenant(const trilha_fixture *f) {
  scene *s = open_scene(f, "down", TRILHA_UNAVAILABLE);
  s->options.attempts_max = 1;
  s->transport.begin = answer_for_one_tenant;
  s->r.retry_after_ms = 3600000;
  fill(s, "down", 1, 1);
  drain_with(s->options, 1);
  trilha_producer_say(&s->p, "other", "good");
  assert_int_equal(drain_with(s->options, 1).sent, 1);
  assert_int_equal(tenants_that_are(s, "held"), 1);
  assert_false(is_open(s));
  CHECKED(trilha_outbox_probe(s->outbox, TRILHA_TEXT("everything"), TRILHA_TEXT("application"), (trilha_text){0}, NULL,
                              error));
  s->transport.begin = answer;
  s->r.retry_after_ms = 0;
  return s;
}

static void a_failure_that_is_settled_after_its_tenants_outage_uses_no_attempt(void **state) {
  scene *s = open_with_a_held_tenant(*state);
  s->transport.begin = fail_after_the_breaker_closed;
  s->transport.user = s;
  assert_int_equal(drain_with(s->options, 1).failed, 1);
  assert_int_equal(dead(s), 0);
  assert_int_equal(trilha_producer_count(&s->p, "SELECT sum(attempts) FROM {p}outbox_lane"), 0);
  s->r.failing = NULL;
  assert_int_equal(drain_with(s->options, 1).sent, 1);
  close_scene(s);
}

static void a_tenants_hold_ends_when_the_answer_to_its_probe_asks_for_none(void **state) {
  scene *s = open_with_a_held_tenant(*state);
  assert_int_equal(drain_with(s->options, 1).failed, 1);
  assert_int_equal(tenants_that_are(s, "open"), 1);
  close_scene(s);
}

/* The secret is corrected, and another worker's message accepted, while this refusal is on its way back. */
static void refuse_just_before_the_repair(void *user, const trilha_envelope *e, trilha_sending *sending) {
  fail_after_the_breaker_closed(user, e, sending);
  ((scene *)user)->r.failing = NULL;
}

static void a_held_head_whose_refusal_is_settled_after_the_repair_is_tried_again(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  fill(s, "", LANES, 1);
  drain_with(s->options, 1);
  assert_true(is_open(s));
  s->transport.begin = refuse_just_before_the_repair;
  s->transport.user = s;
  WAIT_UNTIL((drain_with(s->options, 1), waiting(s) == 0));
  assert_int_equal(dead(s), 0);
  expect_in_order(s, LANES, 1);
  close_scene(s);
}

static void a_first_refusal_that_a_new_worker_settles_after_the_repair_kills_nothing(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  fill(s, "", LANES, 1);
  drain_with(s->options, 1);
  postpone_lanes(s);
  fill(s, "new", 1, 1);
  s->transport.begin = refuse_just_before_the_repair;
  s->transport.user = s;
  drain_with(s->options, 1);
  assert_null(s->r.failing);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

static void a_late_refusal_kills_if_the_breaker_was_not_open(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  fill(s, "", 1, 1);
  drain_with(s->options, 1);
  trilha_producer_run(&s->p, s->p.pg != NULL ? "UPDATE {p}outbox_lane SET state = 'R', attempts = 0, due_at = now()"
                                             : "UPDATE {p}outbox_lane SET state = 'R', attempts = 0, due_us = 1");
  s->transport.begin = refuse_just_before_the_repair;
  s->transport.user = s;
  WAIT_UNTIL((drain_with(s->options, 1), waiting(s) == 0));
  assert_int_equal(s->r.requests, 2);
  assert_int_equal(dead(s), 1);
  close_scene(s);
}

static void a_retried_message_counts_as_one_lane(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  const trilha_outbox_lanes_filter all = {.destination = TRILHA_TEXT("everything")};
  const trilha_outbox_operation retry = {.selection = &all, .user = TRILHA_TEXT("ana"), .reason = TRILHA_TEXT("again")};
  trilha_outbox_tally tally;
  fill(s, "", 3, 1);
  assert_int_equal(drain_with(s->options, 1).dead, 3);
  CHECKED(trilha_outbox_retry(s->outbox, &retry, &tally, error));
  assert_int_equal(drain_with(s->options, 1).dead, 3);
  close_scene(s);
}

/* Pauses last for hours, so whatever is sent has waited for none. */
static void never_retry(scene *s) {
  s->options.backoff_ms = s->options.backoff_max_ms = 36000000;
}

static int64_t tried(const scene *s) {
  return trilha_producer_count(&s->p, "SELECT count(*) FROM {p}outbox_lane WHERE state = 'R' AND error_code = 'NO'");
}

static void refusals_delay_no_other_message_and_die_once_one_is_accepted(void **state) {
  enum { BAD = 100 };
  scene *s = open_scene(*state, "bad", TRILHA_INVALID);
  never_retry(s);
  fill(s, "bad", BAD, 1);
  running r = start(s, 3);
  WAIT_UNTIL(tried(s) == BAD);
  assert_true(is_open(s));
  trilha_producer_say(&s->p, "acme", "good");
  WAIT_UNTIL(dead(s) == BAD);
  stop(&r);
  assert_int_equal(s->r.accepted.count, 1);
  assert_false(is_open(s));
  close_scene(s);
}

static void a_run_tries_every_new_message_and_a_later_one_probes_a_few(void **state) {
  enum { BAD = 40 };
  scene *s = open_scene(*state, "bad", TRILHA_INVALID);
  never_retry(s);
  fill(s, "bad", BAD, 1);
  assert_int_equal(drain_with(s->options, 1).failed, BAD);
  assert_in_range(drain_with(s->options, 1).failed, 1, BAD / 2); /* those that were revived are due */
  assert_in_range(drain_with(s->options, 1).failed, 1, BAD / 4);
  assert_int_equal(dead(s), 0);
  fill(s, "", 10, 1);
  assert_int_equal(drain_with(s->options, 1).sent, 10);
  drain_with(s->options, 1);
  assert_int_equal(dead(s), BAD);
  close_scene(s);
}

static void a_run_reaches_the_good_messages_behind_those_that_cause_errors(void **state) {
  enum { BAD = 300, GOOD = 10 };
  scene *s = open_scene(*state, "bad", TRILHA_INTERNAL);
  s->options.lease_ms = 600000; /* a run probes for two leases, and the machine may be slow */
  never_retry(s);
  fill(s, "bad", BAD, 1);
  assert_int_equal(drain_with(s->options, 1).failed, BAD);
  assert_true(is_open(s));
  assert_in_range(drain_with(s->options, 1).failed, 1, BAD / 10);
  fill(s, "bad-new", BAD / 10, 1);
  fill(s, "", GOOD, 1);
  assert_int_equal(drain_with(s->options, 2).sent, GOOD);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

static void a_second_refusal_is_final_also_while_new_refusals_are_held(void **state) {
  scene *s = open_scene(*state, "bad", TRILHA_INVALID);
  never_retry(s);
  fill(s, "bad", LANES, 1);
  drain_with(s->options, 1);
  close_breakers(s); /* as an accepted message does */
  postpone_lanes(s);
  fill(s, "bad-new", LANES, 1);
  drain_with(s->options, 1);
  CHECKED(trilha_outbox_probe(s->outbox, TRILHA_TEXT("everything"), TRILHA_TEXT("application"), (trilha_text){0}, NULL,
                              error));
  drain_with(s->options, 1);
  assert_int_equal(dead(s), LANES);
  assert_int_equal(held_for(s, "BREAKER_OPEN"), LANES);
  close_scene(s);
}

/* Workers of release 0.2.0 set the gate for refusals too. */
static void only_an_unreachable_destination_is_held_whatever_an_older_worker_stored(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  const char *gated = "SELECT count(*) FROM {p}outbox_breaker_hold";
  never_retry(s);
  fill(s, "", LANES, 1);
  drain_with(s->options, 1);
  trilha_producer_run(&s->p, s->p.pg != NULL ? "UPDATE {p}outbox_breaker SET probe_at = '3000-01-01'"
                                             : "UPDATE {p}outbox_breaker SET probe_us = 32503680000000000");
  fill(s, "more", LANES, 1);
  drain_with(s->options, 1);
  assert_int_equal(tried(s), 2 * LANES);
  assert_int_equal(trilha_producer_count(&s->p, gated), 0);
  s->r.status = TRILHA_UNAVAILABLE;
  s->r.code = "STORE_UNREACHABLE";
  fill(s, "down", 100, 1);
  assert_in_range(drain_with(s->options, 1).failed, 1, 8);
  assert_int_equal(trilha_producer_count(&s->p, gated), 1);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

/* No message can pass such a database, so only probes are sent. Any other "try later" leaves new messages their try. */
static void a_destination_whose_database_is_full_or_unusable_is_held(void **state) {
  static const char *const codes[] = {"STORE_FULL",           "STORE_IO",          "STORE_READ_ONLY",
                                      "STORE_UNREACHABLE",    "STORE_CANNOT_OPEN", "STORE_NOT_INITIALIZED",
                                      "STORE_FILE_MISSING",   "STORE_OUTDATED",    "STORE_FOLDER_MISSING",
                                      "OUTBOX_NOT_INSTALLED", "STORE_BUSY"};
  scene *s = open_scene(*state, "", TRILHA_UNAVAILABLE);
  never_retry(s);
  for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
    char found[64], expected[64];
    s->r.code = codes[i];
    fill(s, codes[i], LANES, 1);
    const int64_t failed = drain_with(s->options, 1).failed;
    snprintf(found, sizeof found, "%s: %s", codes[i], failed < LANES ? "held" : "all tried");
    snprintf(expected, sizeof expected, "%s: %s", codes[i], strcmp(codes[i], "STORE_BUSY") != 0 ? "held" : "all tried");
    assert_string_equal(found, expected);
    assert_int_equal(dead(s), 0);
    trilha_producer_run(&s->p, "DELETE FROM {p}outbox_lane");
    close_breakers(s);
  }
  close_scene(s);
}

static void a_high_threshold_loses_no_last_attempt_to_an_outage(void **state) {
  scene *s = open_scene(*state, "", TRILHA_UNAVAILABLE);
  s->transport.breaker_failures = 1000;
  fill(s, "", 1, 1);
  while (!is_open(s) && dead(s) == 0) drain_with(s->options, 1);
  assert_int_equal(s->r.requests, ATTEMPTS);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

static void a_webhooks_own_numbers_govern_the_stored_breaker(void **state) {
  scene *s = open_scene(*state, NULL, TRILHA_OK);
  struct sockaddr_in here = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t length = sizeof here;
  const int deaf = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0); /* bound, so that nobody listens there */
  char url[64];
  assert_int_equal(bind(deaf, (const struct sockaddr *)(const void *)&here, sizeof here), 0);
  assert_int_equal(getsockname(deaf, (struct sockaddr *)(void *)&here, &length), 0);
  snprintf(url, sizeof url, "http://127.0.0.1:%u/", (unsigned)ntohs(here.sin_port));
  const char *const loopback[] = {"127.0.0.1"};
  const trilha_webhook_options options = {
      .url = url, .allow_networks = loopback, .allow_network_count = 1, .breaker_failures = 2, .breaker_ms = 600000};
  const char *pause_s =
      s->p.pg != NULL
          ? "SELECT coalesce(max(extract(epoch FROM probe_at - opened_at))::bigint, 0) FROM {p}outbox_breaker"
          : "SELECT coalesce(max(probe_us - opened_us) / 1000000, 0) FROM {p}outbox_breaker";
  trilha_webhook *webhook = NULL;
  CHECKED(trilha_webhook_new(&options, &webhook, error));
  s->transport = trilha_webhook_transport(webhook, TRILHA_TEXT("everything"));
  fill(s, "", 1, 1);
  running r = start(s, 1);
  WAIT_UNTIL(is_open(s));
  stop(&r);
  assert_int_equal(trilha_producer_count(&s->p, "SELECT sum(failures) FROM {p}outbox_breaker"), 2);
  assert_int_equal(trilha_producer_count(&s->p, pause_s), 600);
  assert_int_equal(trilha_webhook_state_now(webhook), TRILHA_WEBHOOK_HELD);
  assert_int_equal(drain_with(s->options, 1).failed, 1); /* a run that starts probes */
  assert_in_range(trilha_producer_count(&s->p, pause_s), 1200, 1500);
  assert_int_equal(trilha_producer_count(&s->p, "SELECT sum(attempts) FROM {p}outbox_lane"), 2);
  trilha_webhook_free(webhook);
  close(deaf);
  close_scene(s);
}

/* The bad messages come first and open the breaker. Good ones then arrive one at a time. */
static void die_while_others_pass(void **state, trilha_status status, int lanes) {
  scene *s = open_scene(*state, "bad", status);
  fill(s, "bad", lanes, 1);
  running r = start(s, 1);
  WAIT_UNTIL(is_open(s));
  for (size_t good = 1; dead(s) < lanes; good++) {
    assert_in_range(good, 1, SEEN_MAX / 4);
    trilha_producer_say(&s->p, "acme", "good");
    WAIT_UNTIL(times_seen(&s->r.accepted, "good", 0) == good);
    int requests = s->r.requests;
    WAIT_UNTIL(s->r.requests > requests || waiting(s) == 0);
  }
  stop(&r);
  close_scene(s);
}

static void a_message_that_times_out_while_others_pass_ends_dead(void **state) {
  die_while_others_pass(state, TRILHA_TIMEOUT, 1);
}

static void messages_that_fail_while_others_pass_end_dead(void **state) {
  die_while_others_pass(state, TRILHA_IO, 3);
}

static void messages_that_are_refused_while_others_pass_end_dead(void **state) {
  die_while_others_pass(state, TRILHA_INVALID, LANES);
}

static void a_single_message_that_causes_an_error_ends_dead(void **state) {
  scene *s = open_scene(*state, "", TRILHA_IO);
  fill(s, "", 1, 1);
  running r = start(s, 1);
  WAIT_UNTIL(dead(s) == 1);
  stop(&r);
  assert_int_equal(s->r.requests, ATTEMPTS);
  assert_false(is_open(s));
  close_scene(s);
}

static void retry_after_binds_every_worker_until_an_operator_asks_for_a_probe(void **state) {
  scene *s = open_scene(*state, "first", TRILHA_UNAVAILABLE);
  bool asked = true;
  s->r.retry_after_ms = 3600000;
  CHECKED(trilha_outbox_probe(s->outbox, TRILHA_TEXT("everything"), TRILHA_TEXT("application"), (trilha_text){0},
                              &asked, error));
  assert_false(asked);
  fill(s, "first", 1, 1);
  fill(s, "beside", 1, 1); /* its success, at the same time, does not lift the hold */
  drain_with(s->options, 1);
  int before = s->r.requests;
  fill(s, "", LANES, 1);
  s->r.failing = NULL;
  drain_with(s->options, 2);
  assert_int_equal(s->r.requests, before);
  REFUSED(
      trilha_outbox_probe(s->outbox, TRILHA_TEXT("nobody"), TRILHA_TEXT("application"), (trilha_text){0}, NULL, error),
      "DESTINATION_UNKNOWN");
  CHECKED(trilha_outbox_probe(s->outbox, TRILHA_TEXT("everything"), TRILHA_TEXT("application"), (trilha_text){0},
                              &asked, error));
  assert_true(asked);
  drain_with(s->options, 1);
  assert_int_equal(waiting(s), 0);
  close_scene(s);
}

static trilha_status do_nothing(void *user, const trilha_envelope *e, trilha_reaction_call *call, trilha_error *error) {
  (void)user, (void)e, (void)call, (void)error;
  return TRILHA_OK;
}

static void set_closed(const scene *s, const trilha_fixture *inbox, const char *database, bool closed) {
  char text[1024];
  if (inbox->is_postgres) {
    snprintf(text, sizeof text, "ALTER DATABASE %s ALLOW_CONNECTIONS %s", database, closed ? "false" : "true");
    trilha_producer_run(&s->p, text);
    return;
  }
  const char *path = inbox->url + strlen("sqlite:");
  snprintf(text, sizeof text, "%s.away", path);
  assert_int_equal(closed ? rename(path, text) : rename(text, path), 0);
}

static void a_reaction_whose_database_is_closed_is_an_outage(void **state) {
  scene *s = open_scene(*state, NULL, TRILHA_OK);
  void *inbox = NULL;
  char database[128] = "";
  assert_int_equal(trilha_fixture_setup(&inbox), 0);
  trilha_producer consumer = trilha_producer_open(inbox, true);
  if (consumer.pg != NULL) trilha_producer_text(&consumer, "SELECT current_database()", database, sizeof database);
  trilha_producer_close(&consumer);
  const trilha_reaction_options options = {.inbox = trilha_producer_options(inbox), .react = do_nothing};
  trilha_reaction *reaction = NULL;
  trilha_reaction_counts counts = {0};
  CHECKED(trilha_reaction_new(&options, &reaction, error));
  s->transport = trilha_reaction_transport(reaction, TRILHA_TEXT("everything"));
  set_closed(s, inbox, database, true);
  fill(s, "", 1, 2);
  running r = start(s, 1);
  WAIT_UNTIL((trilha_reaction_counted(reaction, &counts), counts.failed > ATTEMPTS));
  set_closed(s, inbox, database, false);
  WAIT_UNTIL(waiting(s) == 0);
  stop(&r);
  trilha_reaction_counted(reaction, &counts);
  assert_int_equal(counts.effects, 2);
  trilha_reaction_free(reaction);
  assert_int_equal(trilha_fixture_teardown(&inbox), 0);
  close_scene(s);
}

static trilha_status discard(const scene *s, const trilha_enqueued *m, bool override, trilha_error *error) {
  const trilha_outbox_operation operation = {.message_id = trilha_text_of(m->message_id),
                                             .destination = TRILHA_TEXT("everything"),
                                             .user = TRILHA_TEXT("ana"),
                                             .reason = TRILHA_TEXT("cancelled"),
                                             .override_reconciliation = override};
  return trilha_outbox_discard(s->outbox, &operation, NULL, error);
}

static void a_waiting_head_can_be_discarded_but_not_one_in_flight(void **state) {
  scene *s = open_scene(*state, "", TRILHA_UNAVAILABLE);
  const trilha_enqueued first = trilha_producer_say(&s->p, "acme", "1"),
                        second = trilha_producer_say(&s->p, "acme", "1");
  drain_with(s->options, 1);
  REFUSED(discard(s, &second, true, error), "LANE_NOT_DEAD");
  REFUSED(discard(s, &first, false, error), "RECONCILIATION_MISSING"); /* it may have arrived */
  trilha_producer_run(&s->p, s->p.pg != NULL ? "UPDATE {p}outbox_lane SET state = 'L', due_at = '3000-01-01'"
                                             : "UPDATE {p}outbox_lane SET state = 'L', due_us = 32503680000000000");
  REFUSED(discard(s, &first, true, error), "MESSAGE_IN_FLIGHT");
  trilha_producer_run(&s->p, "UPDATE {p}outbox_lane SET state = 'R'");
  CHECKED(discard(s, &first, true, error));
  s->r.failing = NULL;
  assert_int_equal(drain_with(s->options, 1).sent, 1);
  assert_true(s->r.accepted.items[0].sequence == 2 && s->r.accepted.items[0].previous == 0);
  close_scene(s);
}

static void lanes_of_a_removed_route_are_named_and_go_away_when_discarded(void **state) {
  scene *s = open_scene(*state, NULL, TRILHA_OK);
  const trilha_enqueued said = trilha_producer_say(&s->p, "acme", "1");
  CHECKED(trilha_outbox_route_remove(s->outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  assert_int_equal(held_for(s, "ROUTE_REMOVED"), 1);
  CHECKED(discard(s, &said, false, error)); /* never claimed, so there is nothing to reconcile */
  assert_int_equal(waiting(s), 0);
  CHECKED(trilha_outbox_route_add(s->outbox, TRILHA_TEXT("*"), TRILHA_TEXT("everything"), error));
  trilha_producer_say(&s->p, "acme", "1");
  assert_int_equal(drain_with(s->options, 1).sent, 1);
  close_scene(s);
}

static void end_pause(scene *s) {
  trilha_producer_run(&s->p, s->p.pg != NULL ? "UPDATE {p}outbox_breaker SET probe_at = now()"
                                             : "UPDATE {p}outbox_breaker SET probe_us = 1");
}

static void an_accepted_probe_ends_no_backoff(void **state) {
  scene *s = open_scene(*state, "bad", TRILHA_IO);
  never_retry(s);
  fill(s, "bad", 5, 1);
  running r = start(s, 1);
  WAIT_UNTIL(tried(s) == 5);
  assert_true(is_open(s));
  postpone_lanes(s);
  end_pause(s);
  trilha_producer_say(&s->p, "acme", "good");
  WAIT_UNTIL(waiting(s) == 5);
  stop(&r);
  assert_int_equal(postponed(s), 5);
  close_scene(s);
}

static void a_pause_that_the_destination_asked_for_ends_no_backoff(void **state) {
  scene *s = open_scene(*state, "bad", TRILHA_UNAVAILABLE);
  never_retry(s);
  fill(s, "bad", 1, 1);
  running r = start(s, 1);
  WAIT_UNTIL(tried(s) == 1);
  postpone_lanes(s);
  s->r.retry_after_ms = 20;
  trilha_producer_say(&s->p, "acme", "bad-limited");
  WAIT_UNTIL(is_open(s));
  s->r.failing = NULL;
  trilha_producer_say(&s->p, "acme", "good");
  WAIT_UNTIL(!is_open(s));
  stop(&r);
  assert_int_equal(postponed(s), 1);
  close_scene(s);
}

static void refused_heads_drain_after_an_outage_that_followed(void **state) {
  scene *s = open_scene(*state, "", TRILHA_INVALID);
  never_retry(s);
  fill(s, "", LANES, 1);
  running r = start(s, 1);
  WAIT_UNTIL(tried(s) == LANES);
  postpone_lanes(s);
  s->r.status = TRILHA_UNAVAILABLE;
  s->r.code = "STORE_UNREACHABLE";
  fill(s, "down", 5, 1);
  WAIT_UNTIL(trilha_producer_count(&s->p, s->p.pg != NULL ? "SELECT count(probe_at) FROM {p}outbox_breaker"
                                                          : "SELECT count(probe_us) FROM {p}outbox_breaker") == 1);
  assert_int_equal(postponed(s), LANES); /* or each outage would have all of them refused again */
  const char *asked = s->p.pg != NULL ? "SELECT count(retry_at) FROM {p}outbox_breakers()"
                                      : "SELECT count(retry_us) FROM {p}outbox_breaker";
  assert_int_equal(trilha_producer_count(&s->p, asked), 0);
  s->r.failing = NULL;
  end_pause(s);
  trilha_producer_say(&s->p, "acme", "good");
  WAIT_UNTIL(waiting(s) == 0);
  stop(&r);
  assert_int_equal(dead(s), 0);
  close_scene(s);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, trilha_fixture_setup_outbox, trilha_fixture_teardown)

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      TEST(a_single_lane_survives_an_outage_and_drains),
      TEST(many_lanes_survive_an_outage_with_a_single_attempt_each),
      TEST(errors_on_several_lanes_are_an_outage),
      TEST(refusals_on_every_lane_kill_nothing),
      TEST(runs_that_end_share_the_breaker),
      TEST(messages_refused_before_the_breaker_opened_are_revived),
      TEST(a_probe_that_is_settled_after_the_outage_uses_no_attempt),
      TEST(a_failure_that_is_settled_after_its_tenants_outage_uses_no_attempt),
      TEST(a_tenants_hold_ends_when_the_answer_to_its_probe_asks_for_none),
      TEST(a_held_head_whose_refusal_is_settled_after_the_repair_is_tried_again),
      TEST(a_first_refusal_that_a_new_worker_settles_after_the_repair_kills_nothing),
      TEST(a_late_refusal_kills_if_the_breaker_was_not_open),
      TEST(a_retried_message_counts_as_one_lane),
      TEST(refusals_delay_no_other_message_and_die_once_one_is_accepted),
      TEST(a_run_reaches_the_good_messages_behind_those_that_cause_errors),
      TEST(a_run_tries_every_new_message_and_a_later_one_probes_a_few),
      TEST(a_second_refusal_is_final_also_while_new_refusals_are_held),
      TEST(only_an_unreachable_destination_is_held_whatever_an_older_worker_stored),
      TEST(a_destination_whose_database_is_full_or_unusable_is_held),
      TEST(a_high_threshold_loses_no_last_attempt_to_an_outage),
      TEST(a_webhooks_own_numbers_govern_the_stored_breaker),
      TEST(a_message_that_times_out_while_others_pass_ends_dead),
      TEST(messages_that_fail_while_others_pass_end_dead),
      TEST(messages_that_are_refused_while_others_pass_end_dead),
      TEST(a_single_message_that_causes_an_error_ends_dead),
      TEST(retry_after_binds_every_worker_until_an_operator_asks_for_a_probe),
      TEST(a_reaction_whose_database_is_closed_is_an_outage),
      TEST(a_waiting_head_can_be_discarded_but_not_one_in_flight),
      TEST(lanes_of_a_removed_route_are_named_and_go_away_when_discarded),
      TEST(an_accepted_probe_ends_no_backoff),
      TEST(a_pause_that_the_destination_asked_for_ends_no_backoff),
      TEST(refused_heads_drain_after_an_outage_that_followed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
