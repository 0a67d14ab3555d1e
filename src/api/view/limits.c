/* view/limits: see limits.h. */
#include "view/limits.h"

void trilha_view_limits(trilha_buffer *out, const trilha_destination_limits *row) {
  const trilha_limits *l = &row->limits;
  trilha_json_put_text(out, "destination", row->destination);
  trilha_json_put_text(out, "workers", row->workers);
  trilha_json_put_number(out, "timeout_ms", l->timeout_ms);
  trilha_json_put_number(out, "max_attempts", l->attempts_max);
  trilha_json_put_number(out, "retry_for_ms", l->retry_ms);
  trilha_json_put_number(out, "initial_backoff_ms", l->backoff_ms);
  trilha_json_put_number(out, "max_backoff_ms", l->backoff_max_ms);
  trilha_json_put_number(out, "concurrency", l->concurrency);
  trilha_json_put_number(out, "rate_max", l->rate);
  trilha_json_put_number(out, "rate_period_ms", l->period_ms);
  trilha_json_put_bool(out, "rate_per_tenant", l->per_tenant);
  trilha_json_put_bool(out, "waiting_for_rate", row->is_waiting);
}

static void add_duration(trilha_buffer *out, int64_t ms) {
  static const struct {
    int64_t ms;
    const char *name;
  } units[] = {{3600000, "h"}, {60000, "min"}, {1000, "s"}, {1, "ms"}};
  size_t i = 0;
  while (ms % units[i].ms != 0) i++;
  trilha_buffer_add_format(out, "%lld %s", (long long)(ms / units[i].ms), units[i].name);
}

void trilha_view_limits_line(trilha_buffer *out, const trilha_destination_limits *row, bool portuguese) {
  const trilha_limits *l = &row->limits;
  const struct {
    int64_t value;
    bool is_time;
    const char *words[2];
  } parts[] = {{l->timeout_ms, true, {"time limit", "limite de tempo"}},
               {l->attempts_max, false, {"attempts", "tentativas"}},
               {l->retry_ms, true, {"retried for", "novas tentativas por"}},
               {l->backoff_ms, true, {"backoff from", "espera a partir de"}},
               {l->backoff_max_ms, true, {"backoff up to", "espera de até"}},
               {l->concurrency, false, {"concurrency", "concorrência"}},
               {l->rate, false, {"rate", "taxa"}}};
  const char *separator = ":";
  trilha_buffer_add_text(out, row->destination);
  for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
    if (parts[i].value == 0) continue;
    trilha_buffer_add_format(out, "%s %s ", separator, parts[i].words[portuguese]);
    if (parts[i].is_time)
      add_duration(out, parts[i].value);
    else
      trilha_buffer_add_format(out, "%lld", (long long)parts[i].value);
    separator = ",";
  }
  if (l->rate == 0) return;
  trilha_buffer_add_string(out, portuguese ? " em " : " in ");
  add_duration(out, l->period_ms);
  if (l->per_tenant) trilha_buffer_add_string(out, portuguese ? " por tenant" : " for each tenant");
  if (row->is_waiting)
    trilha_buffer_add_string(out, portuguese ? "; aguardando seu limite de taxa" : "; waiting for its rate limit");
}
