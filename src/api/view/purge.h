/* view/purge: the rows that a purge deleted. */
#ifndef TRILHA_VIEW_PURGE_H
#define TRILHA_VIEW_PURGE_H

#include "base/diagnostics.h"
#include "trilha/purge.h"
#include "view/object.h"

void trilha_view_purged(trilha_buffer *out, const trilha_purged *result, bool dry_run);
/* The same as the fields of a diagnostic. Returns whether anything was deleted. */
bool trilha_view_purged_fields(trilha_fields *fields, const trilha_purged *result);

#endif
