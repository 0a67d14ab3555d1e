/* cli/story: `trilha outbox show --story`. */
#ifndef TRILHA_CLI_OUTBOX_STORY_H
#define TRILHA_CLI_OUTBOX_STORY_H

#include "cli/retry/targets.h"
#include "story/story.h"

/* Refuses the options that need --story, or that do not go with it. Both return the exit status. */
int trilha_cli_check_story_options(trilha_cli *cli, const trilha_cli_args *args);
int trilha_cli_run_story(trilha_cli *cli, const trilha_cli_args *args);

/* story_print.c. `stores` has the outboxes that the steps name. */
void trilha_cli_print_story(const trilha_cli_targets *stores, const trilha_story *story);

#endif
