/* reaction: through pgbouncer in transaction mode, on a server of its own. The pool has one session: what a handler
 * leaves there, the next client finds. */
#include <libpq-fe.h>
#include <unistd.h>

#include "relay/destination.h"
#include "trilha/reaction.h"

typedef struct scene {
  trilha_fixture f;
  trilha_producer other; /* another client of the pooler */
  trilha_reaction *reaction;
  const char *last; /* SQL that the handler ends with, whatever comes of it */
  trilha_status answer;
  int messages, calls;
  char met[128], first_met[128]; /* by the handler, of what the pooler keeps for each client */
} scene;

static const char LITTER[] =
    "SET app.secret = 'acme'; SET work_mem = '77MB'; SET TimeZone = 'Asia/Tokyo'; CREATE TEMP TABLE scratch (a int); "
    "LISTEN news; DECLARE kept CURSOR WITH HOLD FOR SELECT 1; SELECT pg_advisory_lock(7), nextval('numbers'); SET ROLE "
    "clerk";

/* The trigger refuses what is not committed with all that the handler had. */
static const char TABLES[] =
    "CREATE SEQUENCE numbers; CREATE ROLE clerk SUPERUSER; CREATE ROLE everybody SUPERUSER; "
    "CREATE FUNCTION judge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "
    "IF NEW.name = 'wrong' OR current_setting('trilha.tenant_id') <> 'acme' OR current_user <> 'clerk' "
    "OR NOT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7) THEN RAISE 'refused'; END IF; "
    "RETURN NULL; END $$; "
    "CREATE CONSTRAINT TRIGGER judged AFTER INSERT ON effect INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION judge()";

static trilha_status litter(void *user, const trilha_envelope *envelopes, size_t count, trilha_reaction_call *call,
                            trilha_error *error) {
  scene *s = user;
  const trilha_producer in = {.pg = trilha_reaction_postgres(call)};
  trilha_producer_text(&in, "SELECT current_setting('application_name') || current_setting('TimeZone')", s->met,
                       sizeof s->met);
  if (s->calls++ == 0) memcpy(s->first_met, s->met, sizeof s->met);
  PQclear(PQexec(in.pg, LITTER));
  for (size_t i = 0; i < count; i++) PQclear(PQexec(in.pg, "INSERT INTO effect VALUES ('right')"));
  if (s->last != NULL) PQclear(PQexec(in.pg, s->last));
  return s->answer;
}

static int open_scene(void **state) {
  scene *s = *state;
  *s = (scene){.f = s->f, .messages = s->messages, .other = trilha_producer_open(&s->f, false)};
  const trilha_reaction_options options = {
      .inbox = trilha_producer_options(&s->f), .react_batch = litter, .user = s, .at_once = 1};
  trilha_producer_run(&s->other, "DISCARD ALL");
  trilha_producer_run(&s->other, "DELETE FROM effect");
  CHECKED(trilha_reaction_new(&options, &s->reaction, error));
  return 0;
}

static int close_scene(void **state) {
  scene *s = *state;
  trilha_reaction_free(s->reaction);
  trilha_producer_close(&s->other);
  return 0;
}

static trilha_status give(scene *s) {
  char id[40];
  trilha_error err = {0};
  snprintf(id, sizeof id, "01a22b42-62b6-70d6-925b-%012d", ++s->messages);
  const trilha_envelope e = {.destination = TRILHA_TEXT("everything"),
                             .message_id = trilha_text_of(id),
                             .tenant_id = TRILHA_TEXT("acme"),
                             .payload = TRILHA_TEXT("{}"),
                             .timeout_ms = PATIENCE_MS};
  const trilha_transport transport = trilha_reaction_transport(s->reaction, e.destination);
  return transport.send(transport.user, &e, &err);
}

static void assert_nothing_is_left(const scene *s, int64_t effects, int64_t closed) {
  char left[256];
  trilha_reaction_counts counts = {0};
  trilha_producer_text(
      &s->other,
      "SELECT concat(current_setting('app.secret', true), current_setting('trilha.tenant_id', true), "
      "(SELECT ' setting' WHERE current_setting('work_mem') = '77MB'), (SELECT ' role' WHERE current_user = 'clerk'), "
      "to_regclass('scratch'), (SELECT pg_listening_channels()), (SELECT name FROM pg_cursors WHERE is_holdable), "
      "(SELECT ' lock' FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))",
      left, sizeof left);
  assert_string_equal(left, "");
  assert_false(trilha_producer_try(&s->other, "SELECT currval('numbers')", left, sizeof left));
  assert_string_equal(s->met, s->first_met);
  assert_int_equal(trilha_producer_count(&s->other, "SELECT count(*) FROM effect"), effects);
  trilha_reaction_counted(s->reaction, &counts);
  assert_int_equal(counts.closed, closed);
}

static void what_a_handler_leaves_reaches_its_deferred_triggers_and_nobody_else(void **state) {
  scene *s = *state;
  int64_t session = trilha_producer_count(&s->other, "SELECT pg_backend_pid()");
  for (int i = 1; i <= 3; i++) {
    assert_int_equal(give(s), TRILHA_OK);
    assert_nothing_is_left(s, i, 0);
  }
  assert_int_equal(trilha_producer_count(&s->other, "SELECT pg_backend_pid()"), session);
}

static void locks_and_numbers_that_outlive_a_rollback_are_cleared(void **state) {
  scene *s = *state;
  const char *const lasts[] = {NULL, "SELECT 1 / 0", "SAVEPOINT s; SELECT 1 / 0"};
  for (size_t i = 1; i < 2 * (sizeof lasts / sizeof lasts[0]); i++) { /* 0 would succeed */
    s->last = lasts[i / 2];
    s->answer = i % 2 == 0 ? TRILHA_OK : TRILHA_UNAVAILABLE;
    assert_int_equal(give(s), TRILHA_UNAVAILABLE);
    assert_nothing_is_left(s, 0, 0);
  }
}

static void a_session_whose_commit_is_refused_or_cut_goes_to_nobody(void **state) {
  scene *s = *state;
  const char *const lasts[] = {
      "INSERT INTO effect VALUES ('wrong')", "COPY (SELECT 1) TO STDOUT",
      "DECLARE at_commit CURSOR WITH HOLD FOR SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"};
  for (int i = 0; i < 3; i++) {
    s->last = lasts[i];
    trilha_status status = give(s);
    assert_true(status != TRILHA_OK && (status == TRILHA_OUTCOME_UNKNOWN) == (i > 0));
    assert_nothing_is_left(s, 0, i + 1);
  }
  s->last = NULL;
  assert_int_equal(give(s), TRILHA_OK);
  assert_nothing_is_left(s, 1, 3);
}

static void a_clearing_that_fails_ends_the_session_and_not_the_effect(void **state) {
  scene *s = *state;
  trilha_producer_run(&s->other, "CREATE ROLE passing SUPERUSER; SET ROLE passing");
  s->last = "ALTER ROLE passing RENAME TO past";
  assert_int_equal(give(s), TRILHA_OK);
  assert_nothing_is_left(s, 1, 1);
}

/* As a pooler's connect_query leaves them. */
static void the_role_and_the_settings_that_a_session_came_with_stay(void **state) {
  scene *s = *state;
  for (int megabytes = 5; megabytes <= 6; megabytes++) {
    char sql[96];
    snprintf(sql, sizeof sql, "SET work_mem = '%dMB'; SET ROLE everybody", megabytes);
    trilha_producer_run(&s->other, sql);
    assert_int_equal(give(s), TRILHA_OK);
    assert_int_equal(trilha_producer_count(&s->other, "SELECT pg_size_bytes(current_setting('work_mem')) >> 20"),
                     megabytes);
    assert_int_equal(trilha_producer_count(&s->other, "SELECT count(*) WHERE current_user = 'everybody'"), 1);
  }
}

static void a_relay_delivers_a_batch_through_the_same_pool(void **state) {
  scene *s = *state;
  const trilha_transport transport = trilha_reaction_transport(s->reaction, TRILHA_TEXT("everything"));
  for (int i = 0; i < 6; i++) trilha_producer_say(&s->other, "acme", i % 2 == 0 ? "1" : "2");
  assert_int_equal(drain_with(fast(&s->f, &transport, 1), 1).sent, 6);
  assert_int_equal(s->calls, 1);
  assert_nothing_is_left(s, 6, 0);
}

/* The last line that the tool prints is the pooler's URL. */
static bool server(const char *verb, const char *options, trilha_fixture *f) {
  char command[2048];
  const char *root = getenv("TRILHA_SOURCE_ROOT");
  snprintf(command, sizeof command, "%.1000s/tools/private-postgres %s /tmp/trilha-pooler-%ld %s 2>/dev/null",
           root == NULL ? "." : root, verb, (long)getpid(), options);
  FILE *tool = popen(command, "r");
  if (tool == NULL) return false;
  while (fgets(f->url, sizeof f->url, tool) != NULL) f->url[strcspn(f->url, "\n")] = '\0';
  return pclose(tool) == 0;
}

#define TEST(name) cmocka_unit_test_prestate_setup_teardown(name, open_scene, close_scene, &s)

int main(void) {
  scene s = {.f.is_postgres = true};
  const struct CMUnitTest tests[] = {
      TEST(what_a_handler_leaves_reaches_its_deferred_triggers_and_nobody_else),
      TEST(locks_and_numbers_that_outlive_a_rollback_are_cleared),
      TEST(a_session_whose_commit_is_refused_or_cut_goes_to_nobody),
      TEST(a_clearing_that_fails_ends_the_session_and_not_the_effect),
      TEST(the_role_and_the_settings_that_a_session_came_with_stay),
      TEST(a_relay_delivers_a_batch_through_the_same_pool),
  };
  char options[96];
  snprintf(options, sizeof options, "--no-fsync --pgbouncer --pool-size 1 --owner %ld", (long)getpid());
  if (!server("start", options, &s.f)) {
    puts(
        "1..0 # SKIP no PostgreSQL server with pgbouncer could be started (Debian: apt-get install postgresql "
        "pgbouncer)");
    return 0;
  }
  trilha_producer owner = trilha_producer_open(&s.f, true);
  trilha_producer_run(&owner, TABLES);
  trilha_producer_close(&owner);
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  return server("stop", "", &s.f) ? failed : 1;
}
