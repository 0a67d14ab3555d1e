/* operations: what an operator can do, defined once for commands, routes and jobs. Module header.
 *
 * An interface finds a row, sets its arguments, checks them, opens the outbox or the log, and runs the row. A call
 * belongs to one thread. */
#ifndef TRILHA_OPERATIONS_OPERATIONS_H
#define TRILHA_OPERATIONS_OPERATIONS_H

#include "trilha/browse.h"
#include "trilha/outbox.h"
#include "trilha/private/operations.h"
#include "view/object.h"

enum {
  TRILHA_OPERATION_ROWS_DEFAULT = 100, /* of a list without `limit` */
  TRILHA_OPERATION_GROUP_CHARS = 200   /* of an error text, which name its group of dead letters */
};

/* Every argument: its type, its name in a request's body, and the other members of its trilha_argument. */
/* clang-format off */
#define TRILHA_ARGUMENTS(X) \
  X(TEXT, user, .is_local = true) \
  X(TEXT, reason, .chars_max = 2000) \
  X(TEXT, message_id, .chars_max = 64, .in_command = "message") \
  X(TEXT, destination, .chars_max = 255) \
  X(TEXT, tenant, .chars_max = 255, .in_job = "tenant_id") \
  X(TEXT, status, .chars_max = 64) \
  X(TEXT, code, .chars_max = 255, .in_job = "error_code") \
  X(TEXT, cause, .chars_max = 2000) \
  X(TEXT, wait_reason, .chars_max = 64, .in_command = "wait-reason") \
  X(TEXT, message_type, .chars_max = 300, .in_command = "type") \
  X(TEXT, before, .chars_max = 64) \
  X(TEXT, since, .chars_max = 64) \
  X(TEXT, reconciliation, .chars_max = 2000) \
  X(TEXT, payload, .chars_max = 1048576) \
  X(TEXT, fact, .chars_max = 255, .in_command = "says") \
  X(TEXT, operation_id, .chars_max = 255, .in_command = "operation") \
  X(TEXT, stated_at, .chars_max = 64, .in_command = "at") \
  X(TEXT, note, .chars_max = 2000) \
  X(TEXT, worker, .chars_max = 255) \
  X(TEXT, consumer, .chars_max = 255) \
  X(TEXT, credential, .chars_max = 255) \
  X(TEXT, company, .chars_max = 255, .in_job = "company_id") \
  X(TEXT, operation, .chars_max = 255) \
  X(TEXT, colonia, .chars_max = 100, .in_command = "colony") \
  X(TEXT, grupo, .chars_max = 100, .in_command = "group") \
  X(TEXT, tipo, .chars_max = 300, .in_command = "type") \
  X(TEXT, id, .chars_max = 64) \
  X(TEXT, newest_id, .chars_max = 64) \
  X(TEXT, request, .chars_max = 64) \
  X(TEXT, error, .chars_max = TRILHA_OPERATION_GROUP_CHARS) \
  X(TEXT, place, .in_query = "apos", .in_job = "after", .in_command = "after") \
  X(CURSOR, after, .in_query = "apos") \
  X(NUMBER, limit, .in_query = "limite") \
  X(NUMBER, revision, .in_job = "revision") \
  X(NUMBER, retry_ms, .is_local = true, .in_job = "retryMs") \
  X(FLAG, all, .is_local = true) \
  X(FLAG, callback, .is_local = true) \
  X(FLAG, lost, .in_job = "lost") \
  X(FLAG, override, .in_job = "override") \
  X(FLAG, abandon_purged, .in_job = "abandonPurged", .in_command = "abandon-purged") \
  X(FLAG, allow_old, .in_job = "allowOld", .in_command = "allow-old") \
  X(FLAG, dry_run, .in_job = "dryRun", .in_command = "dry-run")
/* clang-format on */

typedef enum trilha_argument_type {
  TRILHA_ARGUMENT_TEXT,
  TRILHA_ARGUMENT_CURSOR, /* a number that may be 0, and is a string in a body */
  TRILHA_ARGUMENT_NUMBER,
  TRILHA_ARGUMENT_FLAG
} trilha_argument_type;

typedef struct trilha_argument {
  const char *name, *in_query, *in_job, *in_command; /* the others are NULL where they equal the first */
  size_t offset;
  size_t chars_max; /* in a request's body */
  trilha_argument_type type;
  bool is_local; /* no request may set it */
} trilha_argument;

/* An argument that was not given is absent, 0 or false. */
#define TRILHA_MEMBER_OF_TEXT             trilha_text
#define TRILHA_MEMBER_OF_CURSOR           trilha_text
#define TRILHA_MEMBER_OF_NUMBER           int64_t
#define TRILHA_MEMBER_OF_FLAG             bool
#define TRILHA_MEMBER_OF(type, name, ...) TRILHA_MEMBER_OF_##type name;
typedef struct trilha_arguments {
  TRILHA_ARGUMENTS(TRILHA_MEMBER_OF)
} trilha_arguments;

/* What a route demands of its caller's tenants. */
typedef enum trilha_right {
  TRILHA_RIGHT_ALL_TENANTS,
  TRILHA_RIGHT_TENANT, /* the argument `tenant`, which defaults to the caller's only one */
  TRILHA_RIGHT_MESSAGE /* the tenant of the message */
} trilha_right;

typedef struct trilha_operation_call trilha_operation_call;

typedef struct trilha_operation {
  const char *name; /* also the name of its job */
  /* Writes the result. Its audit entry is written in the transaction of the change. */
  trilha_status (*run)(trilha_operation_call *call, trilha_error *error);
  /* Its arguments, between blanks. "a|b" in a list of needs is met by either. */
  const char *needs, *takes, *needs_unless_dry;
  const char *audit;   /* the action of a change, or of a route's view of all tenants */
  const char *partial; /* the name under which a route reports what was done before a failure */
  trilha_right right;
  bool previews; /* a route, and a command that has --yes, make a dry run by default */
  bool on_log;   /* it works on the event log, and not on an outbox */
  bool has_rows;
  bool is_list; /* it changes nothing, and its rows are the whole result of a command or a job */
} trilha_operation;

struct trilha_operation_call {
  const trilha_operation *operation;
  trilha_arguments in;    /* borrows its texts */
  const char *const *ids; /* a command's values of `id`, if it has several */
  size_t id_count;
  trilha_outbox *outbox;
  trilha *log;
  trilha_buffer rows, members; /* the result: the items of an array, and the members of an object */
  bool is_partial;             /* it failed, and `members` says what was done before */
  /* These may be NULL. on_row gets the library's record of each row, and may empty `rows`. */
  void (*on_row)(trilha_operation_call *call, const void *record);
  void (*on_progress)(trilha_operation_call *call, int64_t count, bool checking);
  /* Replaces trilha_dead_letters_run(), for a host that limits the wait for a consumer. */
  trilha_status (*retry_dead_letters)(trilha_operation_call *call, trilha_retry_run *run, trilha_error *error);
  void *context;
};

extern const trilha_operation trilha_operations[]; /* ends with a zero item */
/* NULL if there is none. */
const trilha_operation *trilha_operation_find(const char *name);
/* Iterates over an operation's arguments: pass NULL for the first. Returns NULL after the last. */
const trilha_argument *trilha_operation_next(const trilha_operation *operation, const trilha_argument *previous);
/* Sets `text` or `number`, according to the argument's type. */
void trilha_operation_set(trilha_operation_call *call, const trilha_argument *argument, trilha_text text,
                          int64_t number);

/* Appends an argument's name as an interface spells it. `out` may already hold its alternatives. */
typedef void (*trilha_argument_spelling)(trilha_buffer *out, const trilha_argument *argument);
/* Whether a needed argument is absent or empty. If so, `names` has it. `also_needs` may be NULL. */
bool trilha_operation_lacks(const trilha_operation_call *call, const char *also_needs, trilha_argument_spelling spell,
                            trilha_buffer *names);
trilha_status trilha_operation_run(trilha_operation_call *call, trilha_error *error) TRILHA_MUST_USE;
/* Writes the result as one object, with the rows in "linhas". */
void trilha_operation_write(trilha_buffer *out, const trilha_operation_call *call, bool with_rows);
void trilha_operation_done(trilha_operation_call *call);

#endif
