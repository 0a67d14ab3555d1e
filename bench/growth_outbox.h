/* bench/growth: an outbox in the store that is measured, its producer, and where its messages go. What fails ends the
 * program. */
#ifndef TRILHA_BENCH_GROWTH_OUTBOX_H
#define TRILHA_BENCH_GROWTH_OUTBOX_H

#include "trilha/trilha.h"

/* Before any thread: a child that answers webhooks, so that its time is not ours. It ends with this process. */
void trilha_growth_start_receiver(void);
/* One at a time. Its relay runs until it is closed, but takes nothing outside trilha_growth_deliver(). */
void trilha_growth_outbox_open(const char *url);
void trilha_growth_outbox_close(void);
/* In one transaction, ten to an aggregate: for a function of this program, or for the webhook. */
void trilha_growth_enqueue(trilha_text payload, int64_t count, bool for_webhook);
/* Until all that was enqueued has been accepted. */
void trilha_growth_deliver(void);

#endif
