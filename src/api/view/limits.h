/* view/limits: a destination's own limits, as JSON members and as a line for people. */
#ifndef TRILHA_VIEW_LIMITS_H
#define TRILHA_VIEW_LIMITS_H

#include "trilha/limits.h"
#include "view/object.h"

void trilha_view_limits(trilha_buffer *out, const trilha_destination_limits *row);
/* Such as "email: concurrency 4, 10 in 1 s; waiting for its rate limit". */
void trilha_view_limits_line(trilha_buffer *out, const trilha_destination_limits *row, bool portuguese);

#endif
