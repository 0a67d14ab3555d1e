/* sources/source_view: JSON members of registered sources and their checks.
 *
 * Each function adds members to an open object (view/object.h). The CLI and the HTTP API both show them. */
#ifndef TRILHA_SOURCES_SOURCE_VIEW_H
#define TRILHA_SOURCES_SOURCE_VIEW_H

#include "config/config.h"
#include "view/object.h"

/* `destination_names` is always an array. `destinations` has two released types: it is the string `joined_destinations`
 * (CLI), or an array if that text is absent (HTTP API). */
void trilha_view_source(trilha_buffer *out, const trilha_config_source *source, trilha_text joined_destinations);
/* The result of one check; an empty `problem` means that it passed. */
void trilha_view_finding(trilha_buffer *out, trilha_text source, const char *check, trilha_text problem);

#endif
