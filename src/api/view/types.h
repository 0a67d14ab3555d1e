/* view/types: the API's list of type versions, each with its explanation. */
#ifndef TRILHA_VIEW_TYPES_H
#define TRILHA_VIEW_TYPES_H

#include "view/log.h"

/* Appends {"linhas": [...]}; nothing on failure. */
trilha_status trilha_view_explained_types(trilha_buffer *out, trilha *handle, const trilha_registered_types *types,
                                          trilha_error *err) TRILHA_MUST_USE;

/* Sorts a list of trilha_registry_list() by type, and then by semantic version. */
void trilha_view_sort_types(trilha_registered_types *types);

#endif
