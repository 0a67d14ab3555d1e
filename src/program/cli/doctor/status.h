/* cli/status: the sections of `trilha status`. They are listed in status.c. */
#ifndef TRILHA_CLI_DOCTOR_STATUS_H
#define TRILHA_CLI_DOCTOR_STATUS_H

#include "cli/doctor/installation.h"
#include "trilha/delivery.h"

enum { TRILHA_STATUS_ROWS_MAX = 8 }; /* of one table; the worst rows come first */

/* A section prints a few lines, or with --json adds members to `json`. It reports no error: the findings do. */
typedef struct trilha_cli_overview {
  trilha_cli *cli;
  const trilha_doctor_options *options;
  const trilha_cli_installation *installation;
  trilha_text reveal_reason;          /* absent: errors stay hidden */
  trilha *log;                        /* NULL: there is none, or it cannot be opened */
  trilha_buffer *json;                /* NULL: text */
  trilha_consumer_states *partitions; /* of Kafka, as the brokers report them now; may be NULL */
  bool *is_used;                      /* a section sets it when it finds an event, a consumer or a destination */
} trilha_cli_overview;

/* Starts a table whose first `text_columns` are texts and the rest numbers. */
void trilha_cli_overview_table(trilha_cli_table *table, const char *const *headings, size_t columns,
                               size_t text_columns);
/* Adds a cell such as "45s", "12m" or "3d"; "-" for a negative age. */
void trilha_cli_overview_age(trilha_cli_table *table, int64_t seconds);
/* Prints it after an empty line and within the screen's width, says how many of `rows` it leaves out, and frees it. */
void trilha_cli_overview_print(trilha_cli *cli, trilha_cli_table *table, size_t rows);

/* Sets `partitions`, which the caller frees. */
void trilha_cli_overview_ask_brokers(trilha_cli_overview *overview);

/* Appends the last error of a finding's message, and audits that. A refusal is reported, and appends nothing. */
void trilha_cli_overview_reveal(const trilha_cli_overview *overview, const trilha_finding_about *about,
                                trilha_buffer *out);

void trilha_cli_overview_log(const trilha_cli_overview *overview);
void trilha_cli_overview_instances(const trilha_cli_overview *overview);
void trilha_cli_overview_kafka(const trilha_cli_overview *overview);
void trilha_cli_overview_outboxes(const trilha_cli_overview *overview);

#endif
