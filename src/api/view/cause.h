/* view/cause: the JSON members of a failure's cause. Those that are unknown are left out, and `cause` may be NULL. */
#ifndef TRILHA_VIEW_CAUSE_H
#define TRILHA_VIEW_CAUSE_H

#include "trilha/outbox_browse.h"
#include "view/object.h"

void trilha_view_cause(trilha_buffer *out, const trilha_cause *cause);
void trilha_view_lane_with_cause(trilha_buffer *out, const trilha_outbox_lane *lane);

#endif
