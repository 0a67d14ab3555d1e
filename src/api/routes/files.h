/* routes/files: the console's embedded files. They hold no data, so they need no login. Module header. */
#ifndef TRILHA_ROUTES_FILES_H
#define TRILHA_ROUTES_FILES_H

#include "exchange/exchange.h"

/* Adds the security headers of every response below /console/. */
void trilha_answer_as_page(trilha_http_answer *answer, const char *cache_control);
/* `name` is the path below /console/; empty means index.html. */
void trilha_answer_file(const trilha_http_request *request, trilha_text name, trilha_http_answer *answer);
/* Answers with one line of plain text. */
void trilha_answer_text(trilha_http_answer *answer, unsigned status, const char *text);

#endif
