/* operations/table: one row for each operation. tests/api/operations has a case for each, and fails without one. */
#include "operations/operations_internal.h"

#define ONE       "message_id destination user reason"
#define MANY      "destination user reason cause|code|before|wait_reason"
#define SELECTION "tenant message_type limit after all dry_run "
#define AGE       "retry_ms allow_old "
#define RECONCILE "reconciliation override "
#define AUDITED   "message_id user reason"
#define GRANT     "credential destination tenant operation user reason"
#define INBOX     "tenant consumer message_id limit place"
#define ON_LOG    .on_log = true, .needs_unless_dry = "reason"
#define GROUP     "user error cause status limit all dry_run "
#define LANES     "tenant destination code cause limit after "

/* clang-format off */
const trilha_operation trilha_operations[] = {
    {"retryDeadMessage", trilha_operation_retry, .needs = ONE, .takes = AGE "dry_run",
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-message.retried"},
    {"discardMessage", trilha_operation_discard, .needs = ONE, .takes = RECONCILE "dry_run",
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-message.discarded"},
    {"retryMessages", trilha_operation_retry, .needs = MANY, .takes = SELECTION AGE, .previews = true,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.outbox-message.retried", .has_rows = true, .partial = "tally"},
    {"discardMessages", trilha_operation_discard, .needs = MANY, .takes = SELECTION RECONCILE, .previews = true,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.outbox-message.discarded", .has_rows = true, .partial = "tally"},
    {"resendMessages", trilha_operation_resend, .needs = "destination", .needs_unless_dry = "user reason",
     .takes = AGE "message_id since lost tenant abandon_purged after dry_run", .previews = true,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.outbox-message.resent", .partial = "resent"},
    /* A tenant's own token could otherwise end an operator's pause. */
    {"pauseDelivery", trilha_operation_pause, .needs = "destination|tenant user reason",
     .right = TRILHA_RIGHT_ALL_TENANTS, .audit = "trilha.outbox-destination.paused"},
    {"resumeDelivery", trilha_operation_resume, .needs = "destination|tenant user reason",
     .right = TRILHA_RIGHT_ALL_TENANTS, .audit = "trilha.outbox-destination.resumed"},
    {"revealMessage", trilha_operation_reveal, .needs = AUDITED, .takes = "revision",
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-message.revealed"},
    {"revealErrors", trilha_operation_reveal_errors, .needs = AUDITED,
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-message.revealed"},
    {"correctMessage", trilha_operation_correct, .needs = AUDITED " payload", .takes = "revision dry_run",
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-message.corrected"},
    {"recordReceipt", trilha_operation_record, .needs = "message_id destination fact user",
     .takes = "revision operation_id stated_at note callback", .right = TRILHA_RIGHT_MESSAGE},
    {"cancelDelayed", trilha_operation_cancel, .needs = AUDITED,
     .right = TRILHA_RIGHT_MESSAGE, .audit = "trilha.outbox-delayed.cancelled"},
    {"probeDestination", trilha_operation_probe, .needs = "destination user", .takes = "reason",
     .right = TRILHA_RIGHT_ALL_TENANTS, .audit = "trilha.outbox-destination.probed"},
    {"drainWorker", trilha_operation_drain, .needs = "worker user reason",
     .right = TRILHA_RIGHT_ALL_TENANTS, .audit = "trilha.outbox-worker.drained"},
    {"grantService", trilha_operation_grant, .needs = GRANT, .takes = "company",
     .audit = "trilha.service-grant.granted"},
    {"revokeService", trilha_operation_revoke, .needs = GRANT, .takes = "company",
     .audit = "trilha.service-grant.revoked"},
    {"listServiceGrants", trilha_operation_grants, .has_rows = true, .is_list = true},
    {"listInbox", trilha_operation_inbox, .takes = INBOX,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.inbox-message.viewed", .has_rows = true, .is_list = true},
    {"listInboxConflicts", trilha_operation_conflicts, .takes = INBOX,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.inbox-conflict.viewed", .has_rows = true, .is_list = true},
    {"listLanes", trilha_operation_lanes, .takes = LANES "status wait_reason message_type",
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.outbox-lane.viewed", .has_rows = true, .is_list = true},
    {"listDeadMessages", trilha_operation_dead_lanes, .takes = LANES,
     .right = TRILHA_RIGHT_TENANT, .audit = "trilha.outbox-lane.viewed", .has_rows = true, .is_list = true},

    {"pauseConsumer", trilha_operation_pause_consumer, ON_LOG, .needs = "colonia", .takes = "user",
     .audit = "trilha.consumer.paused"},
    {"resumeConsumer", trilha_operation_resume_consumer, ON_LOG, .needs = "colonia", .takes = "user",
     .audit = "trilha.consumer.resumed"},
    {"setCursor", trilha_operation_move_cursor, ON_LOG, .needs = "colonia tipo after", .takes = "user grupo dry_run",
     .previews = true, .audit = "trilha.consumer.repositioned"},
    {"retireConsumer", trilha_operation_retire, ON_LOG, .needs = "colonia", .takes = "user grupo tipo dry_run",
     .previews = true, .audit = "trilha.consumer.retired"},
    {"runDeadLetter", trilha_operation_run_dead_letters, ON_LOG, .needs = "id", .takes = "user dry_run",
     .audit = "trilha.dead-letter-queue.reprocessed"},
    {"runDeadLetters", trilha_operation_run_dead_letters, ON_LOG, .needs = "colonia", .takes = GROUP "after request",
     .previews = true, .audit = "trilha.dead-letter-queue.reprocessed"},
    {"dismissDeadLetter", trilha_operation_dismiss, ON_LOG, .needs = "id", .takes = "user dry_run",
     .audit = "trilha.dead-letter-queue.dismissed"},
    {"dismissDeadLetters", trilha_operation_dismiss, ON_LOG, .needs = "colonia", .takes = GROUP "newest_id",
     .previews = true, .audit = "trilha.dead-letter-queue.dismissed"},
    {0},
};
/* clang-format on */
