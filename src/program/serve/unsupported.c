/* serve: replaces this module on Windows. The start is refused, so the other functions never have a server. */
#include "base/error.h"
#include "serve/serve.h"

/* The other commands share the configuration file, so its listeners are no fault of it. */
trilha_status trilha_serve_validate(trilha_config *config, bool without_api, trilha_error *err) {
  return TRILHA_OK;
}

trilha_status trilha_serve_start(const trilha_serve_options *options, trilha_serve **ret_serve, trilha_error *err) {
  return trilha_error_platform(err, "the HTTP server");
}

trilha_status trilha_serve_reload(trilha_serve *serve, trilha_config *config, trilha_text user, trilha_error *err) {
  return trilha_error_platform(err, "the HTTP server");
}

bool trilha_serve_new_login_code(trilha_serve *serve, char *ret_code) {
  return false;
}

unsigned trilha_serve_api_port(const trilha_serve *serve) {
  return 0;
}

unsigned trilha_serve_status_port(const trilha_serve *serve) {
  return 0;
}

void trilha_serve_check_again(trilha_serve *serve) {}

void trilha_serve_stop(trilha_serve *serve) {}
