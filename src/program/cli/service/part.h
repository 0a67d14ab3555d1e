/* cli/part: one piece of `trilha serve` that runs, fails and restarts by itself. `worker run`, `consume` and
 * `kafka forward` run the same parts in the foreground.
 *
 * To add a kind of part, define a trilha_part_kind in a file of its own and list it in kinds.c. */
#ifndef TRILHA_CLI_SERVICE_PART_H
#define TRILHA_CLI_SERVICE_PART_H

#include <pthread.h>
#include <stdatomic.h>

#include "cli/core/cli_internal.h"
#include "config/declared.h"
#include "trilha/outbox.h"
#include "trilha/transport.h"

enum { TRILHA_PART_NAME_SIZE = 256 };
/* A waiting migration does not see a request to stop, so the service waits in rounds of this length. */
enum { TRILHA_PART_MIGRATION_WAIT_MS = 30000 };

typedef struct trilha_part trilha_part;
typedef struct trilha_plan trilha_plan;

typedef struct trilha_part_kind {
  const char *name; /* the first segment of its parts' names, such as "worker" */
  /* Calls trilha_plan_add() for each part that the configuration declares. An error refuses the whole file. */
  trilha_status (*plan)(trilha_plan *plan, const trilha_config *config, trilha_error *error);
  /* Optional. Validates settings, reads files and sets part->state. It must not connect or change anything, because
   * `config check` and a reload call it to test a file. It is called again before every run. */
  trilha_status (*open)(trilha_part *part, trilha_error *error);
  /* Does the work on the part's own thread. After an error the part is restarted with backoff. After TRILHA_OK a
   * periodic part runs again at its interval, and any other part stays ended until the next reload. */
  trilha_status (*run)(trilha_part *part, trilha_error *error);
  /* Optional. Makes `run` return. Called from another thread between `open` and `close`, possibly before `run` has
   * begun; it must not block. Without it, `run` polls trilha_part_stopping(). */
  void (*stop)(trilha_part *part);
  /* Optional. Frees part->state. Called whenever `open` left it set, also after an error. */
  void (*close)(trilha_part *part);
  /* Optional. Declares a new or changed part to its source at a reload, while its predecessor still runs. A `dry_run`
   * comes first, and may refuse the reload. It is called without `open`. */
  trilha_status (*announce)(trilha_part *part, bool dry_run, trilha_error *error);
  /* Its parts exist although the configuration does not ask for them, so they do not decide how the service starts. */
  bool is_implicit;
  /* Of a periodic part: the longest time between two of its calls of trilha_part_step(). 0: it is not watched. */
  int64_t step_limit_s;
} trilha_part_kind;

/* A reload restarts a part when `settings`, the source's entry or a file that `settings` names has changed. */
typedef struct trilha_part_spec {
  const char *name, *detail;          /* the part is called KIND/name/detail; `detail` may be NULL */
  const trilha_config_node *settings; /* may be NULL */
  const trilha_config_node *related;  /* counts like `settings`; may be NULL */
  const trilha_config_source *source; /* may be NULL; the part starts after this source's setup was tried */
  const void *item;                   /* for the kind's own use; must live as long as the configuration */
  int64_t interval_ms;                /* pause between two runs; 0: not periodic */
} trilha_part_spec;

/* What a subcommand lends to the parts that it runs in the foreground, and what they report to it. */
typedef struct trilha_foreground {
  bool once;       /* a part ends when nothing is due */
  trilha *log;     /* for trilha_part_open_log(); may be NULL */
  trilha_cli *cli; /* parts that run side by side hold `cli_lock` to use it */
  pthread_mutex_t cli_lock;
  struct trilha_supervisor *supervisor; /* set while the parts run */
  _Atomic int64_t sent, failed, dead;
  atomic_bool held_by_restore, held_by_breaker;
} trilha_foreground;

struct trilha_part {
  char name[TRILHA_PART_NAME_SIZE];
  trilha_part_spec spec;
  const trilha_config *config;    /* outlives the part */
  trilha_diagnostics diagnostics; /* adds the field "part" */
  const char *user;               /* the login, for audit rows */
  const trilha_cli *cli;          /* read-only */
  trilha_foreground *foreground;  /* NULL in the service */
  trilha *log;                    /* set by trilha_part_open_log() */
  atomic_bool is_ready;           /* a consumer has its cursors, or a worker has tried to declare its routes */
  atomic_bool runs_again;         /* its `run` ends only to be repeated at once */
  void *state;                    /* the kind's own */
};

/* INVALID (CONFIG_INVALID): another part has this name. */
trilha_status trilha_plan_add(trilha_plan *plan, const trilha_part_spec *spec, trilha_error *error) TRILHA_MUST_USE;

/* Whether the part was asked to stop. Thread-safe. */
bool trilha_part_stopping(const trilha_part *part);
/* The same, and notes that the part has made progress. */
bool trilha_part_step(trilha_part *part);
/* Sets part->log to the event log, with the configured keyring and telemetry. Call it in `run`. The handle stays open
 * until `close` has returned. */
trilha_status trilha_part_open_log(trilha_part *part, trilha_error *error) TRILHA_MUST_USE;
/* Opens another such handle, which the caller closes, also after an error. */
trilha_status trilha_part_open_own_log(const trilha_part *part, trilha **ret_log, trilha_error *error) TRILHA_MUST_USE;
/* The options that open the part's source. */
trilha_outbox_options trilha_part_outbox(const trilha_part *part);

#endif
