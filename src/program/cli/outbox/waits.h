/* cli/waits: says why lanes wait, and what ends that. */
#ifndef TRILHA_CLI_OUTBOX_WAITS_H
#define TRILHA_CLI_OUTBOX_WAITS_H

#include "cli/outbox/outbox_internal.h"
#include "trilha/outbox_browse.h"

/* The hints that are due, as bits. Zero-initialised it has none. */
typedef struct trilha_cli_waits {
  unsigned hints;
} trilha_cli_waits;

/* What keeps a lane from being sent, as a code or the reason's name. Absent: only its own failure does, or nothing. */
trilha_text trilha_cli_hold_of(trilha_wait_reason reason, trilha_text held);

/* It asks no database, so a visitor may call it. */
void trilha_cli_waits_note(trilha_cli_waits *waits, trilha_wait_reason reason, trilha_text held);
void trilha_cli_waits_hint(trilha_cli *cli, trilha_outbox *outbox, trilha_cli_waits waits);

#endif
