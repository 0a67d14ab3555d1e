/* parquet: libzstd, loaded when it is first needed. */
#include "parquet/parquet_internal.h"

static const char *const names[] = {TRILHA_ZSTD(TRILHA_LATE_NAME)};

static const trilha_late_library library = {.file = TRILHA_ZSTD_FILE,
                                            .package = "libzstd1",
                                            .needed_for = "the archive",
                                            .names = names,
                                            .count = sizeof names / sizeof *names};

static struct {
  trilha_late_state state;
  trilha_zstd functions;
} zstd = {.state = TRILHA_LATE_STATE_INIT};

trilha_status trilha_zstd_load(const trilha_zstd **ret_zstd, trilha_error *err) {
  *ret_zstd = &zstd.functions;
  return trilha_late_load(&library, &zstd.state, &zstd.functions, err);
}
