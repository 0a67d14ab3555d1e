/* exchange/headers: reads a request's headers, and adds a response's. */
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "exchange/exchange.h"

bool trilha_http_equal_ignoring_case(trilha_text text, const char *name) {
  return text.size == strlen(name) && strncasecmp(text.data, name, text.size) == 0;
}

trilha_text trilha_http_header_value(const trilha_http_request *request, const char *name) {
  for (size_t i = 0; i < request->header_count; i++)
    if (trilha_http_equal_ignoring_case(request->headers[i].name, name)) return request->headers[i].value;
  return (trilha_text){NULL, 0};
}

size_t trilha_http_header_values(const trilha_http_request *request, const char *name,
                                 trilha_text ret_values[TRILHA_HTTP_HEADERS_MAX]) {
  size_t count = 0;
  for (size_t i = 0; i < request->header_count; i++)
    if (trilha_http_equal_ignoring_case(request->headers[i].name, name))
      ret_values[count++] = request->headers[i].value;
  return count;
}

void trilha_http_answer_header_add(trilha_http_answer *answer, const char *name, const char *format, ...) {
  if (answer->header_count == TRILHA_HTTP_ANSWER_HEADERS_MAX) return;
  trilha_http_answer_header *header = &answer->headers[answer->header_count++];
  header->name = name;
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(header->value, sizeof header->value, format, arguments);
  va_end(arguments);
}
