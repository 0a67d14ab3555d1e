/* routes/files: see files.h. */
#include "routes/files.h"

#include "access/token.h"
#include "base/hash.h"
#include "console_assets.h"

#define POLICY                                                                                                     \
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " \
  "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

enum { ETAG_SIZE = 46 }; /* SHA-256 in base64url, two quotes and a terminator */

void trilha_answer_text(trilha_http_answer *answer, unsigned status, const char *text) {
  answer->status = status;
  answer->content_type = "text/plain; charset=utf-8";
  trilha_buffer_add_format(&answer->body, "%s\n", text);
}

static const char *type_of(const char *name) {
  static const char *const types[][2] = {{".html", "text/html; charset=utf-8"},
                                         {".js", "text/javascript; charset=utf-8"},
                                         {".css", "text/css; charset=utf-8"},
                                         {".svg", "image/svg+xml"}};
  const char *extension = strrchr(name, '.');
  for (size_t i = 0; extension != NULL && i < sizeof types / sizeof types[0]; i++)
    if (strcmp(extension, types[i][0]) == 0) return types[i][1];
  return "text/plain; charset=utf-8";
}

void trilha_answer_file(const trilha_http_request *request, trilha_text name, trilha_http_answer *answer) {
  const trilha_embedded_file *file = trilha_console_files, *end = file + TRILHA_CONSOLE_FILE_COUNT;
  unsigned char digest[TRILHA_SHA256_SIZE];
  char tag[ETAG_SIZE] = "\"";
  while (file < end && !trilha_text_is(name.size == 0 ? TRILHA_TEXT("index.html") : name, file->name)) file++;
  if (file == end) {
    trilha_answer_text(answer, 404, "The console has no such file.");
    return;
  }
  trilha_sha256((trilha_text){file->data, file->size}, digest);
  tag[1 + trilha_base64url(digest, sizeof digest, tag + 1)] = '"';
  trilha_http_answer_header_add(answer, "ETag", "%s", tag);
  answer->status = trilha_text_is(trilha_http_header_value(request, "If-None-Match"), tag) ? 304 : 200;
  answer->content_type = type_of(file->name);
  if (answer->status == 200) trilha_buffer_append(&answer->body, file->data, file->size);
}

void trilha_answer_as_page(trilha_http_answer *answer, const char *cache_control) {
  trilha_http_answer_header_add(answer, "Content-Security-Policy", POLICY);
  trilha_http_answer_header_add(answer, "X-Content-Type-Options", "nosniff");
  trilha_http_answer_header_add(answer, "Referrer-Policy", "same-origin");
  trilha_http_answer_header_add(answer, "Cache-Control", "%s", cache_control);
}
