/* doctor: checks a whole installation, and says how to fix what it finds. Room: doctor.
 *
 * It changes nothing, and uses connections of its own. One run belongs to one thread. */
#ifndef TRILHA_DOCTOR_DOCTOR_H
#define TRILHA_DOCTOR_DOCTOR_H

#include "config/config.h"
#include "trilha/outbox.h"

typedef enum trilha_finding_level {
  TRILHA_FINDING_OK,
  TRILHA_FINDING_SKIPPED, /* the check could not be made, for example with this role */
  TRILHA_FINDING_WARNING, /* everything works, but somebody should look */
  TRILHA_FINDING_PROBLEM  /* something is stuck or unsafe */
} trilha_finding_level;

/* Borrowed for the visit. `text` and `fix` may hold users' text. */
typedef struct trilha_finding {
  trilha_finding_level level;
  const char *check;   /* stable name, such as "lanes" */
  const char *subject; /* "log", "outbox NAME", … */
  const char *text;    /* what it means */
  const char *fix;     /* a shell command; NULL: nothing to do */
} trilha_finding;

typedef struct trilha_doctor_options {
  const trilha_config *config;
  const char *store_url, *keyring;
  /* So that a fix reaches the same installation; already quoted. NULL: nothing. */
  const char *store_flag;      /* " --store URL", after the subcommand */
  const char *config_variable; /* "TRILHA_CONFIG=FILE ", before the command */
  const char *only_source;     /* NULL: the log and every outbox */
  bool without_outboxes;
  int64_t old_transaction_s; /* from this age on a transaction is reported; negative: 300 */
  bool portuguese;
  bool may_name_places; /* otherwise an error of a store is reported by its code, without host or path */
  bool without_lanes;   /* leave out what reads the head of every lane, for a caller that shows the lanes itself */
  bool quick;           /* leave out the checks whose cost grows with the data or the catalogue */
  void (*visit)(void *user, const trilha_finding *finding);
  void *user;
} trilha_doctor_options;

void trilha_doctor_run(const trilha_doctor_options *options);

const char *trilha_finding_level_name(trilha_finding_level level);
/* Adds the members of a finding's JSON object. */
void trilha_doctor_view_finding(trilha_buffer *out, const trilha_finding *finding);

/* One outbox of the installation. */
typedef struct trilha_doctor_outbox {
  const char *name;                   /* the source's, or else the schema's */
  const char *url, *schema;           /* schema may be NULL */
  const trilha_config_source *source; /* NULL: it was found in the store */
} trilha_doctor_outbox;

/* Visits the configuration's sources, or without any the outboxes in the store. */
void trilha_doctor_each_outbox(const trilha_doctor_options *options,
                               void (*visit)(void *user, const trilha_doctor_outbox *outbox), void *user);
/* False only if the store answers, has outboxes or the configuration has sources, and no event log was installed. */
bool trilha_doctor_expects_log(const trilha_doctor_options *options);

/* Appends a blank and `word`, quoted for a POSIX shell where it needs that. */
void trilha_doctor_add_word(trilha_buffer *command, trilha_text word);

#endif
