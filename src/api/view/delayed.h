/* view/delayed: JSON members of the records of trilha/delayed.h. Each function adds them to an open object. */
#ifndef TRILHA_VIEW_DELAYED_H
#define TRILHA_VIEW_DELAYED_H

#include "trilha/delayed.h"
#include "view/object.h"

void trilha_view_delayed(trilha_buffer *out, const trilha_delayed_message *message);
void trilha_view_delayed_counts(trilha_buffer *out, const trilha_delayed_counts *counts);
void trilha_view_delayed_cancelled(trilha_buffer *out, trilha_text message_id);
/* "waiting", "overdue" or "id_taken". */
const char *trilha_view_delayed_state(const trilha_delayed_message *message);
void trilha_view_schedule(trilha_buffer *out, const trilha_outbox_schedule *schedule);
/* "scheduled", "waiting" or "overdue". */
const char *trilha_view_schedule_state(const trilha_outbox_schedule *schedule);

#endif
