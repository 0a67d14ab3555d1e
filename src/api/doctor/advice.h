/* doctor/advice: fits the commands and option names of a text to its reader.
 *
 * Errors, diagnostics and findings quote a command in its short form, such as `trilha outbox lanes`, because their
 * authors do not know how the reader starts the program or names the database. Whoever shows the text completes it
 * here. Stored texts keep the short form. */
#ifndef TRILHA_DOCTOR_ADVICE_H
#define TRILHA_DOCTOR_ADVICE_H

#include "base/text.h"

/* Whose options the reader can set. */
typedef enum trilha_advice_host { TRILHA_HOST_PROGRAM, TRILHA_HOST_NODE, TRILHA_HOST_DOTNET } trilha_advice_host;

/* What a subcommand must be told to reach the same installation. Each scope includes the one before it. */
typedef enum trilha_advice_scope {
  TRILHA_SCOPE_NONE,
  TRILHA_SCOPE_CONFIG,
  TRILHA_SCOPE_STORE,
  TRILHA_SCOPE_OUTBOX
} trilha_advice_scope;

/* The texts are borrowed, and each may be NULL. All zero: nothing is changed. */
typedef struct trilha_advice {
  trilha_advice_host host;
  const char *program;         /* such as "npx trilha" */
  const char *config_variable; /* "TRILHA_CONFIG=FILE ", quoted */
  const char *store_flag;      /* " --store URL", quoted */
  bool needs_store_variable;   /* store_flag names TRILHA_STORE, and the reader must be told to set it */
  bool outboxes_elsewhere;     /* the configuration locates them, so store_flag is only the log's */
  const char *source, *schema; /* the outbox in question; a source replaces store_flag and schema */
  trilha_text message_id;      /* replaces the operand ID */
  bool portuguese;
} trilha_advice;

/* The store_flag for a URL that must not be printed. */
extern const char trilha_advice_hidden_store[];

/* For texts that an application shows. False: `name` is neither "node" nor "dotnet". */
bool trilha_advice_of_host(trilha_text name, trilha_advice *ret_advice);

/* `words` follow the program's name. */
trilha_advice_scope trilha_advice_scope_of(trilha_text words);
/* Appends prose, with each command in backticks or single quotes completed. An option that a command has is kept. */
void trilha_advice_add_text(trilha_buffer *out, const trilha_advice *advice, trilha_text text);
/* The same for an error. Where the host repairs this code in its own way, that replaces the library's fix. */
void trilha_advice_add_error(trilha_buffer *out, const trilha_advice *advice, trilha_text code, trilha_text text);
/* The host's own fix for this code, or NULL. */
const char *trilha_advice_fix_of_host(trilha_advice_host host, trilha_text code, bool portuguese);
/* The error of a missing log or outbox has the form "FAULT: FIX". Returns the fault. */
trilha_text trilha_advice_fault_of(trilha_text text);
/* Whether the error means that there is no event log at all, not even one to upgrade or adopt. */
bool trilha_advice_lacks_log(const trilha_error *error);
/* Appends a whole command line, completed if it begins with "trilha ". */
void trilha_advice_add_line(trilha_buffer *out, const trilha_advice *advice, trilha_text line);

#endif
