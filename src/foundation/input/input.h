/* input/input: files as editors, shells and containers provide them.
 *
 * Every file that a person writes passes through this module, so the parsers behind it see only UTF-8 and stay strict.
 * Each object has one owner. */
#ifndef TRILHA_INPUT_INPUT_H
#define TRILHA_INPUT_INPUT_H

#include <sys/stat.h>

#include "base/text.h"

/* Converts a stream to UTF-8 without a byte order mark. Zero-initialise.
 *
 * UTF-16 and UTF-32 are recognised by their mark, or by the zero bytes of a first character that is ASCII. Anything
 * else is passed on unchanged, for the parser to validate. */
typedef struct trilha_input_decoder {
  unsigned unit_size; /* bytes of a code unit; 0 until the encoding is known */
  bool big_endian;
  unsigned char pending[4]; /* the first bytes of the stream, later an incomplete code unit */
  size_t pending_size;
  uint32_t high_surrogate; /* 0: none is waiting for its pair */
} trilha_input_decoder;

/* Appends the UTF-8 form of the next bytes to `out`. Empty `bytes` mark the end of the stream.
 * Errors: INVALID (FILE_ENCODING) for malformed UTF-16 or UTF-32; NO_MEMORY. */
trilha_status trilha_input_decoder_feed(trilha_input_decoder *decoder, trilha_text bytes, trilha_buffer *out,
                                        trilha_error *err) TRILHA_MUST_USE;

/* Replaces a whole file's bytes by their UTF-8 form. Leaves no copy in freed memory, so `text` may hold a secret.
 * `name` is the file's name in errors. */
trilha_status trilha_input_decode(trilha_buffer *text, const char *name, trilha_error *err) TRILHA_MUST_USE;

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
