/* lib/telemetry: what a handle measures, and its exporter. */
#include "base/error.h"
#include "lib/handle.h"

trilha_status trilha_handle_measure(trilha *handle, const trilha_otlp_options *options, trilha_variable_lookup lookup,
                                    void *user, trilha_error *err) {
  trilha_otlp_settings settings;
  trilha_status status = trilha_otlp_settings_read(options, lookup, user, &handle->diagnostics, &settings, err);
  if (status == TRILHA_OK && (settings.traces.url != NULL || settings.metrics.url != NULL)) {
    status = trilha_telemetry_new(settings.queue_max, &handle->telemetry, err);
    if (status == TRILHA_OK) trilha_telemetry_set_sampler(handle->telemetry, settings.sampler);
    if (status == TRILHA_OK)
      status = trilha_otlp_start(&settings, handle->telemetry, &handle->diagnostics, &handle->otlp, err);
  }
  trilha_otlp_settings_done(&settings);
  return status;
}

trilha_status trilha_otlp_count(trilha *handle, trilha_otlp_counts *ret_counts, trilha_error *error) {
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  if (ret_counts == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the output pointer must not be NULL");
  if (handle->otlp == NULL)
    return trilha_error_set(error, TRILHA_UNSUPPORTED, "OTLP_OFF",
                            "telemetry is not enabled on this handle: open it with options.otlp.endpoint");
  trilha_otlp_counted(handle->otlp, ret_counts);
  return TRILHA_OK;
}
