/* cli/doctor/status_instances: the section of `trilha status` on the instances of the service. */
#include "cli/doctor/status.h"
#include "view/object.h"

static void print_instances(trilha_cli *cli, const trilha_instances *all) {
  static const char *const headings[] = {"INSTANCE", "STATE", "PARTS", "FAILING"};
  trilha_cli_table table;
  trilha_cli_overview_table(&table, headings, sizeof headings / sizeof headings[0], 2);
  for (size_t i = 0; i < all->count && i < TRILHA_STATUS_ROWS_MAX; i++) {
    const trilha_instance_state *instance = all->items[i];
    int64_t failing = 0;
    for (size_t k = 0; k < instance->part_count; k++) failing += instance->parts[k].failing;
    trilha_cli_table_add(&table, trilha_text_of(instance->name));
    trilha_cli_table_add(&table, trilha_text_of(instance->silent ? "silent" : "running"));
    trilha_cli_table_add_number(&table, (int64_t)instance->part_count);
    trilha_cli_table_add_number(&table, failing);
  }
  trilha_cli_overview_print(cli, &table, all->count);
}

void trilha_cli_overview_instances(const trilha_cli_overview *o) {
  trilha_instances *all = NULL;
  if (o->log == NULL || trilha_instances_read(o->log, NULL, &all, NULL) != TRILHA_OK) return;
  if (o->json == NULL) {
    print_instances(o->cli, all);
  } else {
    trilha_json_put_name(o->json, "instances");
    trilha_instances_view(o->json, all, TRILHA_CAUSES_ALL);
  }
  trilha_instances_free(all);
}
