/* input/input: files as editors, shells and containers provide them.
 *
 * Every file that a person writes passes through this module, so the parsers behind it see only UTF-8 and stay strict.
 * Each object has one owner. */
#ifndef TRILHA_INPUT_INPUT_H
#define TRILHA_INPUT_INPUT_H

#include <sys/stat.h>

#include "base/text.h"

/* Checks that a stream is UTF-8, and removes its byte order mark. Zero-initialise. */
typedef struct trilha_input_decoder {
  bool started;
  char pending[3]; /* an incomplete character */
  size_t pending_size;
  uint64_t lines; /* complete ones so far */
} trilha_input_decoder;

/* Appends the next bytes to `out`, or none of them if they are refused. Empty `bytes` mark the end of the stream.
 * Errors: INVALID (FILE_ENCODING) for any other encoding, or a zero byte; NO_MEMORY. */
trilha_status trilha_input_decoder_feed(trilha_input_decoder *decoder, trilha_text bytes, trilha_buffer *out,
                                        trilha_error *err) TRILHA_MUST_USE;

/* The same for a whole file's bytes, in place, so `text` may hold a secret. `name` is the file's name in errors. */
trilha_status trilha_input_decode(trilha_buffer *text, const char *name, trilha_error *err) TRILHA_MUST_USE;

/* Checks the encoding of the rest of a regular file, and leaves its offset as it was. Call it before acting on the
 * first records of a file. Anything else, such as a pipe, can be read only once, and passes. */
trilha_status trilha_input_check_ahead(int fd, const char *name, trilha_error *err) TRILHA_MUST_USE;

/* Initialises `ret_text` and reads a file into it; "-" is standard input. Without a decoder the bytes stay as they are.
 * A signal ends the read with CANCELLED if it has set `*interrupted`, which may be NULL. LIMIT (FILE_TOO_LARGE). */
trilha_status trilha_input_read(const char *path, size_t max, trilha_input_decoder *decoder,
                                const volatile bool *interrupted, trilha_buffer *ret_text,
                                trilha_error *err) TRILHA_MUST_USE;

/* The candidate nearest to a mistyped word, or NULL when none is near. `next` returns the i-th, and NULL at the end. */
const char *trilha_input_nearest(const char *typed, const char *(*next)(const void *user, size_t i), const void *user);

/* In a text that has no line feed, replaces each carriage return by one. PEM readers know only LF and CRLF. */
void trilha_input_convert_cr_lines(trilha_buffer *text);

/* Compares without regard to case; `extension` includes its dot. */
bool trilha_input_has_extension(const char *path, const char *extension);
bool trilha_input_is_yaml(const char *path);

/* Whether a file's permissions suit a secret: at most 0600, or 0640 if root owns it. This is libpq's rule for private
 * keys, and it admits secrets that a container runtime mounts for the process's group. */
bool trilha_input_is_private(const struct stat *about);
/* The fix for a file that is not private, for error messages. */
#define TRILHA_INPUT_PRIVATE_FIX "chmod 600, or mount it owned by root with mode 0440"

typedef struct trilha_input_walker {
  const char *skipped_folders; /* the beginning of their names */
  /* Called for everything but folders. `problem` is 0 for a regular file, EINVAL for any other kind, and otherwise the
   * errno of stat(), as for a broken link. */
  trilha_status (*visit)(void *user, const char *path, const char *name, int problem, trilha_error *err);
  void *user;
} trilha_input_walker;

/* Visits what is below a folder, depth first and by name. It follows links, except those that form a cycle.
 * Errors: IO (FILE_READ) for a folder that cannot be read; NO_MEMORY; the visitor's. */
trilha_status trilha_input_walk(const char *folder, const trilha_input_walker *walker,
                                trilha_error *err) TRILHA_MUST_USE;

#endif
