/* doctor/instances: the instances of the service and their parts: the report that each stores, and all of them as
 * read back. Module header. */
#ifndef TRILHA_DOCTOR_INSTANCES_H
#define TRILHA_DOCTOR_INSTANCES_H

#include "doctor/picture.h"

typedef struct trilha_instance_state trilha_instance_state;

typedef struct trilha_instance_error {
  const char *code, *cause, *at; /* all NULL: none */
} trilha_instance_error;

/* All strings are terminated. One that a report lacks is NULL, except for names and states. */
typedef struct trilha_instance_part {
  const char *name;
  const char *state; /* starting, running, waiting, failed, ended or stopping */
  const char *since;
  int64_t failures;
  const char *code, *cause;      /* of the last failure */
  bool failing;                  /* its last run failed, and no later one has lasted yet */
  bool settling;                 /* it has just been started, so its leases and heartbeats may be missing */
  trilha_instance_error retried; /* the last error that it met and tried again after */
  int64_t stalled_s;             /* how long a periodic run has made no progress, once that is too long; else 0 */
  const trilha_instance_state *instance;
} trilha_instance_part;

struct trilha_instance_state {
  const char *name, *host, *version, *started_at, *seen_at;
  int64_t pid;
  bool silent;
  bool partial;             /* serve.only or serve.skip leaves out a part of its file */
  bool file_changed;        /* since it was last read */
  const char *file_missing; /* the setting whose file has gone since then; NULL: none */
  bool reloading;
  int64_t reloads;                                    /* tried so far */
  const char *reload_at, *reload_code, *reload_cause; /* of the last; no code: it was applied */
  trilha_instance_error unstored; /* why it cannot store this report; only the instance itself knows */
  trilha_instance_part *parts;
  size_t part_count;
};

struct trilha_instances {
  trilha_instance_state **items;
  size_t count;
  trilha_arena arena;
};

/* Adds the members of a report; with `part`, of one item of its "parts". The caller writes that array last. */
void trilha_instance_view(trilha_buffer *out, const trilha_instance_state *instance, trilha_causes causes);
void trilha_instance_part_view(trilha_buffer *out, const trilha_instance_part *part, trilha_causes causes);

trilha_status trilha_instances_new(trilha_instances **ret_instances, trilha_error *error) TRILHA_MUST_USE;
/* Adds what the two functions above wrote, a JSON object or an array of them. */
trilha_status trilha_instances_add(trilha_instances *instances, trilha_text json, trilha_error *error) TRILHA_MUST_USE;
/* Reads the stored reports, without that of `except`, which may be NULL. */
trilha_status trilha_instances_read(trilha *log, const char *except, trilha_instances **ret_instances,
                                    trilha_error *error) TRILHA_MUST_USE;
void trilha_instances_free(trilha_instances *instances);

/* The following take NULL for none. */

/* Writes a JSON array. */
void trilha_instances_view(trilha_buffer *out, const trilha_instances *instances, trilha_causes causes);
/* An instance that is not silent, and if possible one whose file has changed; NULL: none runs. */
const trilha_instance_state *trilha_instances_running(const trilha_instances *instances);
/* The healthiest part called KIND/name/detail of a running instance; NULL: none has it. `detail` may be NULL. */
const trilha_instance_part *trilha_instances_part(const trilha_instances *instances, const char *kind, const char *name,
                                                  const char *detail);
/* Whether `part`, which may be NULL, is about to work, or an instance is applying a new file. */
bool trilha_instances_settling(const trilha_instances *instances, const trilha_instance_part *part);
bool trilha_instance_part_ended(const trilha_instance_part *part);
/* Absent: it works in the log. */
trilha_text trilha_instance_part_source(const trilha_instance_part *part);

#endif
