/* cli/subject: what the subcommands of `trilha subject` share, and their part in a restore. */
#ifndef TRILHA_CLI_SUBJECT_SUBJECT_H
#define TRILHA_CLI_SUBJECT_SUBJECT_H

#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "view/subject.h"

typedef trilha_status (*trilha_cli_subject_work)(trilha_cli *cli, const trilha_cli_args *args, trilha *handle,
                                                 trilha_error *error);
/* Opens the store, runs `work` and reports its error. `required` names the options that must be given, and ends with
 * NULL; it may be NULL. Returns the exit status. */
int trilha_cli_subject_run(trilha_cli *cli, const trilha_cli_args *args, const char *const *required,
                           trilha_cli_subject_work work);

trilha_status trilha_cli_erase_several(trilha_cli *cli, const trilha_cli_args *args, trilha *handle,
                                       trilha_error *error);

/* Opens a log for a step of a restore, with its key database and ledger. A keyring that cannot be loaded is left out,
 * because few restores need it. */
trilha_status trilha_cli_open_restored_log(trilha_cli *cli, trilha **ret_log, trilha_error *error);
/* With `revoke` it revokes the restored grants to open sealed fields; otherwise it warns of them. */
trilha_status trilha_cli_review_sealed_grants(trilha_cli *cli, trilha *log, trilha_text reason, bool revoke,
                                              trilha_error *error);

/* clang-format off */
#define SUBJECT_REASON(en, pt) {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"why, for the audit trail" en, "o motivo, para a trilha de auditoria" pt}}
#define SUBJECT_REASON_REQUIRED SUBJECT_REASON(" (required)", " (obrigatório)")
/* clang-format on */

#endif
