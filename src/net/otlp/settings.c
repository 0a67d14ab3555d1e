/* otlp/settings: options and OpenTelemetry's variables, as its SDK specification defines them: an empty variable is
 * unset, names of choices ignore case, and an invalid value is reported and ignored. No message repeats a value,
 * because endpoints and headers hold secrets. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/proxy.h"
#include "base/uuid.h"
#include "otlp/otlp_internal.h"

enum { INTERVAL_MS = 5000, TIMEOUT_MS = 10000, QUEUE = 2048, FLUSH_MS = 2000, URL_BYTES = 2048, DAY_MS = 86400000 };
enum { NAME_BYTES = 64, WARNINGS = 32 };

typedef struct reading {
  const trilha_otlp_options *options;
  trilha_variable_lookup lookup;
  void *user;
  const trilha_diagnostics *diagnostics;
  trilha_error error;                /* the first one that fails the whole */
  char warned[WARNINGS][NAME_BYTES]; /* both signals read the common variables, and one warning is enough */
  size_t warned_count;
} reading;

typedef struct variable {
  char name[NAME_BYTES];
  const char *value; /* NULL: unset */
} variable;

/* --- variables ---------------------------------------------------------------------------------------------------- */

static void ignore(reading *r, const char *name, const char *why) {
  char message[512];
  for (size_t i = 0; i < r->warned_count; i++)
    if (strcmp(r->warned[i], name) == 0) return;
  if (r->warned_count < WARNINGS) snprintf(r->warned[r->warned_count++], NAME_BYTES, "%s", name);
  snprintf(message, sizeof message, "%s is ignored: %.400s", name, why);
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "setting", name);
  trilha_emit(r->diagnostics, TRILHA_WARNING, "otlp.setting_ignored", message, &fields);
}

static void refuse_option(reading *r, const char *name, const char *code, const char *why) {
  if (r->lookup != NULL)
    ignore(r, name, why);
  else
    trilha_error_set(&r->error, TRILHA_USAGE, code, "%s: %s", name, why);
}

static variable get(const reading *r, const char *first, const char *second, const char *third) {
  variable v = {.value = NULL};
  snprintf(v.name, sizeof v.name, "OTEL_%s%s%s", first, second, third);
  if (r->lookup != NULL) v.value = r->lookup(r->user, v.name);
  if (v.value != NULL && v.value[0] == '\0') v.value = NULL;
  return v;
}

/* The signal's own exporter variable, or else the common one. `signal` ends with its underscore. */
static variable of_exporter(const reading *r, const char *signal, const char *what) {
  variable own = get(r, "EXPORTER_OTLP_", signal, what);
  return own.value != NULL ? own : get(r, "EXPORTER_OTLP_", "", what);
}

static bool is(const variable *v, const char *choice) {
  return v->value != NULL && strcasecmp(v->value, choice) == 0;
}

static char *copy(reading *r, const char *text) {
  char *made = text == NULL ? NULL : strdup(text);
  if (text != NULL && made == NULL) trilha_error_no_memory(&r->error);
  return made;
}

static int64_t number(reading *r, variable v, int64_t most, int64_t otherwise) {
  if (v.value == NULL) return otherwise;
  size_t digits = strspn(v.value, "0123456789");
  int64_t value = digits < 12 && v.value[digits] == '\0' ? strtoll(v.value, NULL, 10) : 0;
  if (value >= 1 && value <= most) return value;
  char why[80];
  snprintf(why, sizeof why, "it must be a whole number from 1 to %lld", (long long)most);
  ignore(r, v.name, why);
  return otherwise;
}

static int64_t or_default(unsigned value, int64_t otherwise) {
  return value > 0 ? value : otherwise;
}

/* --- one signal --------------------------------------------------------------------------------------------------- */

static bool is_url(const char *url, const char *forbidden) {
  size_t scheme = strncmp(url, "http://", 7) == 0 ? 7 : strncmp(url, "https://", 8) == 0 ? 8 : 0;
  for (const char *at = url; *at != '\0'; at++)
    if (*at <= ' ' || *at > '~' || strchr(forbidden, *at) != NULL) return false;
  return scheme > 0 && url[scheme] != '\0' && strlen(url) <= URL_BYTES;
}

static char *join(reading *r, const char *base, const char *path) {
  size_t size = strlen(base);
  while (base[size - 1] == '/') size--;
  char url[URL_BYTES + NAME_BYTES];
  snprintf(url, sizeof url, "%.*s%s", (int)size, base, path);
  return copy(r, url);
}

/* A signal's own endpoint is used as it is; the path is added to the common one. */
static char *url_of(reading *r, const char *signal, const char *path) {
  static const char why[] = "it must be an http:// or https:// URL without a query, such as http://127.0.0.1:4318";
  variable own = get(r, "EXPORTER_OTLP_", signal, "ENDPOINT"), common = get(r, "EXPORTER_OTLP_", "", "ENDPOINT");
  if (own.value != NULL && is_url(own.value, "#")) return copy(r, own.value);
  if (own.value != NULL) ignore(r, own.name, "it must be a complete http:// or https:// URL, including the path");
  if (common.value != NULL && is_url(common.value, "?#")) return join(r, common.value, path);
  if (common.value != NULL) ignore(r, common.name, why);
  if (r->options->endpoint == NULL) return NULL;
  if (is_url(r->options->endpoint, "?#")) return join(r, r->options->endpoint, path);
  refuse_option(r, "telemetry.otlp.endpoint", "OTLP_ENDPOINT", why);
  return NULL;
}

/* OTEL_TRACES_EXPORTER and OTEL_METRICS_EXPORTER are lists; the default is otlp. */
static bool is_exported(reading *r, const char *signal) {
  variable v = get(r, signal, "EXPORTER", "");
  bool otlp = v.value == NULL;
  for (const char *at = v.value; at != NULL && *at != '\0';) {
    size_t size = strcspn(at, ", ");
    if (size == 4 && strncasecmp(at, "otlp", 4) == 0)
      otlp = true;
    else if (size > 0 && (size != 4 || strncasecmp(at, "none", 4) != 0))
      ignore(r, v.name, "the only exporters are otlp and none, and nothing is exported unless the list has otlp");
    at += size + (at[size] != '\0');
  }
  return otlp;
}

static void forget_headers(trilha_otlp_signal *s) {
  for (size_t i = 0; i < s->header_count; i++) {
    explicit_bzero(s->headers[i], strlen(s->headers[i]));
    free(s->headers[i]);
  }
  s->header_count = 0;
}

static void take_headers(reading *r, const char *signal, trilha_otlp_signal *s) {
  variable v = of_exporter(r, signal, "HEADERS");
  const char *text = v.value != NULL ? v.value : r->options->headers;
  trilha_error why = {0};
  if (text == NULL || trilha_otlp_read_headers(text, s->headers, &s->header_count, &why) == TRILHA_OK) return;
  forget_headers(s);
  if (why.status == TRILHA_NO_MEMORY)
    trilha_error_no_memory(&r->error);
  else
    refuse_option(r, v.value != NULL ? v.name : "telemetry.otlp.headers", "OTLP_HEADERS", why.text);
}

/* The proxy comes from variables alone. */
static void take_proxy(reading *r, trilha_otlp_signal *s) {
  if (r->lookup == NULL || trilha_proxy_excepts(r->lookup(r->user, "TRILHA_PROXY_EXCEPT"), s->url)) return;
  const char *url = r->lookup(r->user, "TRILHA_PROXY_URL");
  if (url == NULL || *url == '\0') return;
  s->proxy = copy(r, url);
  s->proxy_ca_file = copy(r, r->lookup(r->user, "TRILHA_PROXY_CA_FILE"));
}

static void take_signal(reading *r, const char *signal, const char *path, trilha_otlp_signal *s) {
  if (is_exported(r, signal)) s->url = url_of(r, signal, path);
  if (s->url == NULL) return;
  take_headers(r, signal, s);
  take_proxy(r, s);
  const char *ca_file = of_exporter(r, signal, "CERTIFICATE").value;
  s->ca_file = copy(r, ca_file != NULL ? ca_file : r->options->ca_file);
  s->client_certificate = copy(r, of_exporter(r, signal, "CLIENT_CERTIFICATE").value);
  s->client_key = copy(r, of_exporter(r, signal, "CLIENT_KEY").value);
  s->timeout_ms = number(r, of_exporter(r, signal, "TIMEOUT"), DAY_MS, or_default(r->options->timeout_ms, TIMEOUT_MS));
  variable protocol = of_exporter(r, signal, "PROTOCOL"), compression = of_exporter(r, signal, "COMPRESSION");
  s->protobuf = is(&protocol, "http/protobuf");
  if (protocol.value != NULL && !s->protobuf && !is(&protocol, "http/json"))
    ignore(r, protocol.name,
           "only http/protobuf and http/json are supported; use the collector's HTTP port, usually 4318");
  if (compression.value != NULL && !is(&compression, "none"))
    ignore(r, compression.name, "requests are sent uncompressed");
}

/* --- the sampler -------------------------------------------------------------------------------------------------- */

static double ratio_of(reading *r) {
  variable v = get(r, "TRACES_SAMPLER_ARG", "", "");
  double ratio = 1;
  if (v.value == NULL || (trilha_otlp_read_decimal(trilha_text_of(v.value), &ratio) && ratio <= 1)) return ratio;
  ignore(r, v.name, "it must be a number from 0 to 1, such as 0.25");
  return 1;
}

static trilha_sampler sampler_of(reading *r) {
  static const char prefix[] = "parentbased_";
  variable v = get(r, "TRACES_SAMPLER", "", "");
  if (v.value == NULL) return (trilha_sampler){0};
  bool parent_based = strncasecmp(v.value, prefix, sizeof prefix - 1) == 0;
  if (parent_based) v.value += sizeof prefix - 1;
  if (!is(&v, "always_on") && !is(&v, "always_off") && !is(&v, "traceidratio")) {
    ignore(r, v.name, "the samplers are always_on, always_off and traceidratio, each also after parentbased_");
    return (trilha_sampler){0};
  }
  double ratio = is(&v, "traceidratio") ? ratio_of(r) : is(&v, "always_on");
  return (trilha_sampler){.threshold = (uint64_t)((1 - ratio) * (double)TRILHA_SAMPLER_NEVER),
                          .ignores_parent = !parent_based};
}

/* --- the resource ------------------------------------------------------------------------------------------------- */

static void take_resource(reading *r, trilha_otlp_resource *resource) {
  unsigned char id[16];
  if (trilha_uuid_v4(id))
    trilha_uuid_format(id, resource->instance_id);
  else
    trilha_error_set(&r->error, TRILHA_IO, "RANDOM_UNAVAILABLE", "the system's random source failed");
  resource->started_us = trilha_clock_wall_us();
  variable attributes = get(r, "RESOURCE_ATTRIBUTES", "", ""), name = get(r, "SERVICE_NAME", "", "");
  trilha_status status = attributes.value == NULL ? TRILHA_OK : trilha_otlp_read_attributes(attributes.value, resource);
  if (status == TRILHA_NO_MEMORY) trilha_error_no_memory(&r->error);
  if (status == TRILHA_INVALID)
    ignore(r, attributes.name, "it must be key=value,key=value in percent-encoded UTF-8, with at most 128 keys");
  const char *given = name.value != NULL || resource->service_name != NULL ? name.value : r->options->service_name;
  if (given != NULL && !trilha_utf8_valid(given, strlen(given))) {
    refuse_option(r, name.value != NULL ? name.name : "telemetry.service_name", "OTLP_SERVICE_NAME",
                  "the service name must be UTF-8 text");
    given = NULL;
  }
  if (given == NULL && resource->service_name != NULL) return;
  free(resource->service_name);
  resource->service_name = copy(r, given != NULL ? given : "trilha");
}

/* --- all of it ---------------------------------------------------------------------------------------------------- */

static void take_rest(reading *r, trilha_otlp_settings *s) {
  const trilha_otlp_options *o = r->options;
  int64_t interval_ms = or_default(o->interval_ms, INTERVAL_MS), queue = or_default(o->queue_max, QUEUE);
  if (queue > TRILHA_SPAN_QUEUE_MAX) {
    refuse_option(r, "telemetry.otlp.queue_max", "OTLP_QUEUE", "the span queue holds at most 65536 spans");
    queue = QUEUE;
  }
  s->queue_max = (size_t)number(r, get(r, "BSP_MAX_QUEUE_SIZE", "", ""), TRILHA_SPAN_QUEUE_MAX, queue);
  s->traces.interval_ms = number(r, get(r, "BSP_SCHEDULE_DELAY", "", ""), DAY_MS, interval_ms);
  s->metrics.interval_ms = number(r, get(r, "METRIC_EXPORT_INTERVAL", "", ""), DAY_MS, interval_ms);
  s->flush_ms = or_default(o->flush_ms, FLUSH_MS);
  s->sampler = s->traces.url == NULL ? (trilha_sampler){.off = true} : sampler_of(r);
  variable temporality = get(r, "EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "", "");
  if (s->metrics.url != NULL && temporality.value != NULL && !is(&temporality, "cumulative"))
    ignore(r, temporality.name, "metrics are always cumulative");
  take_resource(r, &s->resource);
}

trilha_status trilha_otlp_settings_read(const trilha_otlp_options *options, trilha_variable_lookup lookup, void *user,
                                        const trilha_diagnostics *diagnostics, trilha_otlp_settings *ret_settings,
                                        trilha_error *err) {
  reading r = {.options = options, .lookup = lookup, .user = user, .diagnostics = diagnostics};
  *ret_settings = (trilha_otlp_settings){0};
  variable disabled = get(&r, "SDK_DISABLED", "", "");
  if (is(&disabled, "true")) return TRILHA_OK;
  if (disabled.value != NULL && !is(&disabled, "false")) ignore(&r, disabled.name, "it must be true or false");
  take_signal(&r, "TRACES_", "/v1/traces", &ret_settings->traces);
  take_signal(&r, "METRICS_", "/v1/metrics", &ret_settings->metrics);
  if (ret_settings->traces.url != NULL || ret_settings->metrics.url != NULL) take_rest(&r, ret_settings);
  return r.error.status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &r.error);
}

static void signal_done(trilha_otlp_signal *s) {
  forget_headers(s);
  free(s->url);
  free(s->ca_file);
  free(s->client_certificate);
  free(s->client_key);
  free(s->proxy);
  free(s->proxy_ca_file);
}

void trilha_otlp_settings_done(trilha_otlp_settings *settings) {
  signal_done(&settings->traces);
  signal_done(&settings->metrics);
  free(settings->resource.service_name);
  free(settings->resource.attributes);
  *settings = (trilha_otlp_settings){0};
}
