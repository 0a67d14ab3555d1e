/* view/resend: the result of a resend, and the lanes that may need one. */
#ifndef TRILHA_VIEW_RESEND_H
#define TRILHA_VIEW_RESEND_H

#include "trilha/outbox_browse.h"
#include "trilha/resend.h"
#include "view/object.h"

void trilha_view_resend(trilha_buffer *out, const trilha_outbox_resend_options *options,
                        const trilha_outbox_resend_counts *counts);

/* Whether the lanes' last failure is the answer `held` of an ordered inbox: from a reaction, or a webhook's 409. */
bool trilha_view_waits_for_earlier(const trilha_outbox_blocked_group *group);

#endif
