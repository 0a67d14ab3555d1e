/* cli/notice: reports a restore, begun or forgotten, from commands other than `trilha restore`.
 *
 * These checks never fail a command: if the state cannot be read, they report nothing. */
#ifndef TRILHA_CLI_RESTORE_NOTICE_H
#define TRILHA_CLI_RESTORE_NOTICE_H

#include "base/copy_question.h"
#include "cli/core/cli_internal.h"
#include "trilha/outbox.h"

#define SAY_HELD_COPY                                                                                       \
  "COPY_HELD: this database looks like a copy, so the work that it inherited waits. " TRILHA_COPY_QUESTION, \
      "COPY_HELD: este banco parece uma cópia, e o trabalho herdado espera. " TRILHA_COPY_QUESTION_PT
#define SAY_HELD_LEDGER                                                                                            \
  "ERASURE_NOT_APPLIED: the database may have lost an erasure, so nothing is sent until `trilha subject reapply`", \
      "ERASURE_NOT_APPLIED: o banco pode ter perdido um apagamento, e nada é enviado até `trilha subject reapply`"
#define SAY_HELD_RESTORE                                                                    \
  "DISPATCH_HELD: a restore is in progress; nothing is sent until `trilha restore finish`", \
      "DISPATCH_HELD: há uma restauração em andamento; nada é enviado até `trilha restore finish`"

/* Prints a hint if the outbox is in a restore or its database's identity changed. */
void trilha_cli_hint_restore(trilha_cli *cli, trilha_outbox *outbox);

/* Logs the same as a warning to options->diagnostics, using a connection of its own. `source` may be NULL. Returns true
 * if a restore is in progress. Thread-safe. */
bool trilha_cli_log_restore(const trilha_outbox_options *options, const char *source);

#endif
