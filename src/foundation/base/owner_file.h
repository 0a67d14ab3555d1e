/* base/owner_file: proves that the owner of a lease on this machine is dead (docs/adr/0106).
 *
 * Each owner locks a file, and the system releases that lock when the process ends. A missing file, an unusable folder
 * and any error prove nothing: the lease then runs out by itself. An object belongs to one thread at a time. */
#ifndef TRILHA_BASE_OWNER_FILE_H
#define TRILHA_BASE_OWNER_FILE_H

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/text.h"

typedef struct trilha_owner_file trilha_owner_file;

/* Equal in all processes that use a database in the same way. */
typedef struct trilha_database_address {
  trilha_text name;
  bool is_file; /* the name is an absolute path */
} trilha_database_address;

/* Owners see each other if their database and `scope` are equal. It borrows `owner` and `sink`. NULL: out of memory,
 * which the functions below accept. */
trilha_owner_file *trilha_owner_file_new(trilha_database_address database, const char *scope, const char *owner,
                                         const trilha_diagnostics *sink);
/* After a crash the file stays, so that the next process reports it. The owner must have stopped working. */
void trilha_owner_file_free(trilha_owner_file *take_file, bool crashed);

/* Ends a dead owner's leases. After an error it is called again later. */
typedef trilha_status (*trilha_take_over)(void *user, const char *dead_owner, trilha_error *err);
/* When a poll is due, creates the own file if it is missing, and takes over from each dead owner. Returns whether it
 * took over from any. */
bool trilha_owner_file_poll(trilha_owner_file *file, trilha_take_over take_over, void *user);
trilha_deadline trilha_owner_file_next_poll(const trilha_owner_file *file);

#endif
