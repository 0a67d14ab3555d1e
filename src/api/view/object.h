/* view/object: the lists of Trilha's JSON output, on top of json/object. */
#ifndef TRILHA_VIEW_OBJECT_H
#define TRILHA_VIEW_OBJECT_H

#include "json/object.h"

/* A list is an object that begins with the array `linhas`. Returns `out`, for the rows. */
trilha_buffer *trilha_view_open_list(trilha_buffer *out);
/* Closes an array and the object that it ends. */
void trilha_view_close_list(trilha_buffer *out);
/* The pagination cursor `proximo`; 0 is null. */
void trilha_view_next(trilha_buffer *out, int64_t next);

#endif
