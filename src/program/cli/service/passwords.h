/* cli/passwords: a reload gives the configuration's database passwords to the handles that stay open. */
#ifndef TRILHA_CLI_SERVICE_PASSWORDS_H
#define TRILHA_CLI_SERVICE_PASSWORDS_H

#include "base/diagnostics.h"
#include "config/config.h"

/* Whether `after` is the PostgreSQL string `before` with a password, which may be a different one. */
bool trilha_only_password_differs(trilha_text before, trilha_text after);
/* A malformed string is skipped: the part that uses it reports that. Fails only without memory. */
trilha_status trilha_apply_passwords(const trilha_config *config, const trilha_diagnostics *sink,
                                     trilha_error *err) TRILHA_MUST_USE;

#endif
