/* serve/health: the health picture in /statusz and /metrics. Their readers do not log in, so it has no causes. */
#include "serve/serve_internal.h"
#include "view/object.h"

void trilha_health_write_status(trilha_monitor *monitor, trilha_buffer *out) {
  const trilha_finding_style style = {.causes = TRILHA_CAUSES_NONE, .without_actions = true};
  trilha_picture picture = {0};
  trilha_monitor_picture(monitor, &picture);
  trilha_json_put_name(out, "health");
  TRILHA_JSON_PUT_OBJECT(out, trilha_picture_view, &picture, style);
  trilha_picture_done(&picture);
}

static const char *kind_of(const trilha_finding *finding) {
  return finding->about.kind == NULL ? "" : finding->about.kind;
}

static bool is_same_series(const trilha_finding *a, const trilha_finding *b) {
  return a->level == b->level && strcmp(a->check, b->check) == 0 && strcmp(a->subject, b->subject) == 0 &&
         strcmp(kind_of(a), kind_of(b)) == 0;
}

/* Writes the series of the finding at `index`, unless an earlier one has. */
static void write_series(const trilha_picture *picture, size_t index, trilha_buffer *out) {
  const trilha_finding *finding = trilha_picture_at(picture, index), *other;
  size_t count = 0;
  for (size_t i = 0; (other = trilha_picture_at(picture, i)) != NULL; i++) {
    if (!is_same_series(finding, other)) continue;
    if (i < index) return;
    count++;
  }
  const char *labels[][2] = {{"level", trilha_finding_level_name(finding->level)},
                             {"subject", finding->subject},
                             {"check", finding->check},
                             {"kind", kind_of(finding)}};
  trilha_buffer_add_string(out, "trilha_health_findings");
  for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
    trilha_buffer_add_char(out, i == 0 ? '{' : ',');
    trilha_metrics_label(out, labels[i][0], labels[i][1]);
  }
  trilha_buffer_add_format(out, "} %zu\n", count);
}

void trilha_health_write_metrics(trilha_monitor *monitor, trilha_buffer *out) {
  static const char *const states[] = {"fine", "broken", "unknown"};
  trilha_picture picture = {0};
  trilha_monitor_picture(monitor, &picture);
  trilha_metrics_head(out, "trilha_health_state", "gauge",
                      "1 for the state of the installation: fine, broken or unknown.");
  for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
    trilha_buffer_add_format(out, "trilha_health_state{state=\"%s\"} %d\n", states[i],
                             strcmp(states[i], trilha_tally_state(&picture.tally)) == 0);
  trilha_metrics_head(out, "trilha_health_findings", "gauge", "Findings of the health checks that did not pass.");
  for (size_t i = 0; trilha_picture_at(&picture, i) != NULL; i++) write_series(&picture, i, out);
  trilha_picture_done(&picture);
}
