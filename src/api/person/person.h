/* person: finds and erases a person's data in the log, its dead letters, and outboxes. Module header. */
#ifndef TRILHA_PERSON_PERSON_H
#define TRILHA_PERSON_PERSON_H

#include "bus/bus.h"
#include "trilha/outbox.h"
#include "trilha/subject_data.h"

typedef struct trilha_person_source {
  const char *name;
  trilha_outbox *outbox; /* NULL: it could not be opened */
  trilha_error error;    /* why not */
  bool may_be_denied;    /* another source has its schema, and probably is the same outbox under another role */
  bool unregistered;     /* it was found in the log's database */
  bool active;           /* for the module's use */
} trilha_person_source;

/* Everything is borrowed for one call. */
typedef struct trilha_person_parts {
  trilha_store *log;
  trilha_bus *bus;
  trilha_person_source *sources;
  size_t source_count;
  trilha_subject_scope scope;
} trilha_person_parts;

/* As the functions of trilha/subject_data.h. The requests are checked, and have a user. */
trilha_status trilha_person_search(const trilha_person_parts *parts, const trilha_subject_request *request,
                                   trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_erase(const trilha_person_parts *parts, const trilha_subject_request *request,
                                  trilha_erasure *ret_erasure, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_sweep(const trilha_person_parts *parts, trilha_text user, bool dry_run,
                                  int64_t *ret_pending, trilha_error *err) TRILHA_MUST_USE;

#endif
