/* exchange: an HTTP request and its response, whichever server carries them. Module header. */
#ifndef TRILHA_EXCHANGE_EXCHANGE_H
#define TRILHA_EXCHANGE_EXCHANGE_H

#include "base/text.h"

enum {
  TRILHA_HTTP_HEADERS_MAX = 64,        /* header lines of a request */
  TRILHA_HTTP_ANSWER_HEADERS_MAX = 8,  /* of an answer, beside the server's own */
  TRILHA_HTTP_HEADER_VALUE_MAX = 1024, /* bytes of one of those, terminator included */
};

typedef struct trilha_http_header {
  trilha_text name, value;
} trilha_http_header;

/* Everything is borrowed for the handler's call. */
typedef struct trilha_http_request {
  trilha_text method;
  trilha_text path;  /* as received, still percent-encoded; begins with '/' */
  trilha_text query; /* behind the '?', still encoded; absent without one */
  trilha_text body;
  trilha_text peer; /* address of the other end of the connection */
  trilha_http_header headers[TRILHA_HTTP_HEADERS_MAX];
  size_t header_count;
} trilha_http_request;

/* Value of the first header of that name (any letter case), or absent. */
trilha_text trilha_http_header_value(const trilha_http_request *request, const char *name);
/* All of them, in order; at most TRILHA_HTTP_HEADERS_MAX. Returns how many. */
size_t trilha_http_header_values(const trilha_http_request *request, const char *name,
                                 trilha_text ret_values[TRILHA_HTTP_HEADERS_MAX]);

typedef struct trilha_http_answer_header {
  const char *name; /* constant */
  char value[TRILHA_HTTP_HEADER_VALUE_MAX];
} trilha_http_answer_header;

/* Zero-initialised before the handler is called. */
typedef struct trilha_http_answer {
  unsigned status;          /* 0: the handler gave none, which is a 500 */
  const char *content_type; /* constant; NULL: none */
  trilha_buffer body;
  trilha_http_answer_header headers[TRILHA_HTTP_ANSWER_HEADERS_MAX];
  size_t header_count;
} trilha_http_answer;
void trilha_http_answer_header_add(trilha_http_answer *answer, const char *name, const char *format, ...)
    TRILHA_PRINTF(3, 4);

bool trilha_http_equal_ignoring_case(trilha_text text, const char *name);

/* --- targets (query.c) -------------------------------------------------------------------------------------------- */

/* Appends the percent-decoded text; '+' means a blank where `is_query`. False for broken escapes, U+0000 and what is no
 * UTF-8; `out` then holds rubbish. */
bool trilha_http_decode(trilha_text text, bool is_query, trilha_buffer *out);
/* The next name=value of a query, still encoded, from *at on; false at the end. Empty pairs are skipped. */
bool trilha_http_query_next(trilha_text query, size_t *at, trilha_text *ret_name, trilha_text *ret_value);

#endif
