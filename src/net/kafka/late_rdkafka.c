/* kafka/late_rdkafka: librdkafka, loaded on first use. */
#include "kafka/late_rdkafka.h"

#include "base/assert.h"
#include "base/exit.h"

static const char *const names[] = {TRILHA_RDKAFKA(TRILHA_LATE_NAME)};

static const trilha_late_library library = {.file = TRILHA_RDKAFKA_FILE,
                                            .package = "librdkafka1",
                                            .needed_for = "Kafka",
                                            .names = names,
                                            .count = sizeof names / sizeof *names};

static struct {
  trilha_late_state state;
  trilha_rdkafka functions;
} rdkafka = {.state = TRILHA_LATE_STATE_INIT};

trilha_status trilha_rdkafka_load(trilha_error *err) {
  return trilha_late_load(&library, &rdkafka.state, &rdkafka.functions, err);
}

const trilha_rdkafka *trilha_rdkafka_functions(void) {
  trilha_exit_park();
  TRILHA_ASSERT(trilha_late_is_loaded(&rdkafka.state));
  return &rdkafka.functions;
}
