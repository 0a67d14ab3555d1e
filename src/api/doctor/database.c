/* doctor/database: the checks of a database itself: version, durability, old transactions and disk. */
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "doctor/check.h"
#include "doctor_fixes.h"
#include "os/shell.h"
#include "trilha/inspect.h"
#include "trilha/sqlite.h"

enum {
  SERVER_VERSION_OLDEST = 150000,
  OLD_TRANSACTION_S = 300,
  TRANSACTIONS_A_SECOND = 300, /* assumed where only a snapshot's age in transactions is visible */
  FEW_CONNECTIONS = 5,
  OLD_XID_AGE = 1000000000, /* about half of the way to wraparound */
  LARGE_WAL_MIB = 1024,
  LOW_DISK_MIB = 1024,
  FULL_DISK_MIB = 64,
  MIB = 1 << 20,
  DETAIL_SIZE = 512
};

typedef struct fact {
  const char *name;
  bool known;
  int64_t value;
  char detail[DETAIL_SIZE];
} fact;

enum {
  SERVER_VERSION,
  FSYNC,
  FULL_PAGE_WRITES,
  CONNECTIONS,
  XID_AGE,
  TRANSACTION,
  HIDDEN_SNAPSHOT,
  PREPARED,
  SLOT,
  READ_ONLY,
  STANDBY,
  STANDBYS,
  PRIMARIES,
  UNREACHABLE,
  TLS_UNVERIFIED,
  FILE_PATH,
  FACTS
};

static trilha_status keep_fact(void *user, const char *name, int64_t value, trilha_text detail) {
  for (fact *f = user; f < (fact *)user + FACTS; f++) {
    if (strcmp(f->name, name) != 0) continue;
    f->known = true;
    f->value = value;
    snprintf(f->detail, sizeof f->detail, "%.*s", (int)detail.size, detail.data == NULL ? "" : detail.data);
  }
  return TRILHA_OK;
}

static void check_version(trilha_doctor *d, const fact *facts) {
  const char *faulty = facts[FILE_PATH].known ? trilha_sqlite_version_with_wal_reset_bug() : NULL;
  if (facts[SERVER_VERSION].known && facts[SERVER_VERSION].value < SERVER_VERSION_OLDEST) {
    trilha_buffer_add_string(&d->fix, "pg_upgrade --help");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "PostgreSQL %s is older than 15, the oldest supported version",
                         "o PostgreSQL %s é anterior ao 15, a versão mais antiga suportada",
                         facts[SERVER_VERSION].detail);
  } else if (faulty != NULL) {
    trilha_doctor_report(
        d, TRILHA_FINDING_OK,
        "SQLite %s has the WAL-reset bug. Trilha's connections avoid it; if two or more others write "
        "to this file, give them SQLite 3.51.3, 3.50.7 or 3.44.6",
        "o SQLite %s tem o bug de reset do WAL. As conexões da Trilha o evitam; se duas ou mais outras "
        "escrevem neste arquivo, use nelas o SQLite 3.51.3, 3.50.7 ou 3.44.6",
        faulty);
  }
}

/* A setting of this role or connection says nothing about the application's, and is usual for monitoring. */
static void check_read_only(trilha_doctor *d, const fact *f) {
  const bool of_server = strcmp(f->detail, "SYSTEM") == 0;
  if (!f->known) return;
  if (!of_server && strncmp(f->detail, "DATABASE ", strlen("DATABASE ")) != 0 && strcmp(f->detail, "ROLE ALL") != 0) {
    trilha_doctor_report(d, TRILHA_FINDING_OK, "this login is read-only by its own settings",
                         "este login é somente leitura por configuração própria");
    return;
  }
  trilha_doctor_fix_sql(d, trilha_sql_fix_write_in_session, NULL);
  trilha_doctor_fix_sql(d, trilha_sql_fix_allow_writes, f->detail);
  if (of_server) trilha_doctor_fix_sql(d, trilha_sql_fix_reload, NULL);
  d->about = (trilha_finding_about){.kind = "read_only", .code = TRILHA_TEXT("STORE_READ_ONLY")};
  trilha_doctor_report(
      d, TRILHA_FINDING_PROBLEM,
      "the database is read-only. The setting default_transaction_read_only is on, so publishing and enqueueing fail. "
      "Hosted servers do this when the disk is nearly full. Free space, then reset the setting",
      "o banco está somente para leitura. O ajuste default_transaction_read_only está ligado, e publicar e enfileirar "
      "falham. Servidores gerenciados fazem isso quando o disco está quase cheio. Libere espaço e redefina o ajuste");
}

static void check_server(trilha_doctor *d, const fact *facts) {
  check_read_only(d, &facts[READ_ONLY]);
  for (const fact *f = &facts[FSYNC]; f <= &facts[FULL_PAGE_WRITES]; f++) {
    if (!f->known || f->value != 0) continue;
    trilha_doctor_fix_sql(d, trilha_sql_fix_enable_setting, f->name);
    trilha_doctor_fix_sql(d, trilha_sql_fix_reload, NULL);
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%s is off. A power failure can lose acknowledged data, unless the storage makes up for it",
        "%s está desligado. Uma queda de energia pode perder dados confirmados, salvo se o armazenamento compensar",
        f->name);
  }
  if (facts[CONNECTIONS].known && facts[CONNECTIONS].value < FEW_CONNECTIONS) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_list_connections, NULL);
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "the server is running out of connections. It has %lld left. Close idle ones, add a pooler or raise "
        "max_connections",
        "o servidor está ficando sem conexões. Restam %lld. Feche as ociosas, use um pooler ou aumente max_connections",
        (long long)facts[CONNECTIONS].value);
  }
  if (facts[XID_AGE].value > OLD_XID_AGE) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_freeze, NULL);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "transaction ids are halfway to wraparound, which stops all writes",
                         "os ids de transação estão a meio caminho do wraparound, que impede toda escrita");
  }
}

static const char *hosts_of(const trilha_doctor *d, const fact *f) {
  return d->options->may_name_places ? f->detail : "`trilha doctor`";
}

static void check_hosts(trilha_doctor *d, const fact *facts) {
  if (facts[TLS_UNVERIFIED].known)
    trilha_doctor_report(
        d, TRILHA_FINDING_OK,
        "the connection is encrypted, but the server is not verified. To verify it, set sslmode=verify-full",
        "a conexão é cifrada, mas o servidor não é verificado. Para verificá-lo, use sslmode=verify-full");
  if (facts[PRIMARIES].value > 1) {
    trilha_buffer_add_string(&d->fix, "pg_rewind --help");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "%lld hosts accept writes (%s), and a process that starts may take any of them. Stop the "
                         "former primary, which has the lower timeline, and make it a standby",
                         "%lld hosts aceitam escrita (%s), e um processo que inicia pode usar qualquer um. Pare o "
                         "antigo primário, o de menor timeline, e torne-o um standby",
                         (long long)facts[PRIMARIES].value, hosts_of(d, &facts[PRIMARIES]));
  }
  if (facts[UNREACHABLE].known) {
    trilha_buffer_add_string(&d->fix, "pg_isready --help");
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "%lld of the hosts cannot be reached (%s). Start them as standbys, or remove them from the URL",
        "não há conexão com %lld dos hosts (%s). Inicie-os como standby ou remova-os da URL",
        (long long)facts[UNREACHABLE].value, hosts_of(d, &facts[UNREACHABLE]));
  }
  if (facts[STANDBYS].known && facts[STANDBYS].value == 0) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_show_standby_names, NULL);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "no synchronous standby is connected, so every write waits. Start the standby, or empty "
                         "synchronous_standby_names and accept that a failover loses data",
                         "nenhum standby síncrono está conectado, e toda escrita espera. Inicie o standby, ou esvazie "
                         "synchronous_standby_names e aceite que um failover perca dados");
  }
  if (facts[STANDBY].known) {
    trilha_buffer_add_string(&d->fix, "trilha doctor --store PRIMARY_URL");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "this server is a standby: it refuses writes, and what it shows may be behind the primary",
                         "este servidor é um standby: recusa escritas, e o que mostra pode estar atrás do primário");
  }
}

static void check_transactions(trilha_doctor *d, const fact *facts) {
  int64_t old_s = d->options->old_transaction_s < 0 ? OLD_TRANSACTION_S : d->options->old_transaction_s;
  char wal[PATH_MAX];
  struct stat file;
  if (facts[TRANSACTION].known && facts[TRANSACTION].value >= old_s) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_terminate, facts[TRANSACTION].detail);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "process %s has had a transaction open for %lld s. It keeps VACUUM from cleaning up, and "
                         "delivery slows down. End it unless it is meant to run",
                         "o processo %s mantém uma transação aberta há %lld s. Ela impede a limpeza do VACUUM, e a "
                         "entrega fica lenta. Encerre-a se não for intencional",
                         facts[TRANSACTION].detail, (long long)facts[TRANSACTION].value);
  }
  if (facts[HIDDEN_SNAPSHOT].known && facts[HIDDEN_SNAPSHOT].value / TRANSACTIONS_A_SECOND >= old_s) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_terminate, facts[HIDDEN_SNAPSHOT].detail);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "process %s of another role holds a snapshot that is %lld transactions old. It keeps VACUUM "
                         "from cleaning up. End it as an administrator, unless it is meant to run",
                         "o processo %s, de outro papel, mantém um snapshot de %lld transações atrás. Ele impede a "
                         "limpeza do VACUUM. Encerre-o como administrador, se não for intencional",
                         facts[HIDDEN_SNAPSHOT].detail, (long long)facts[HIDDEN_SNAPSHOT].value);
  }
  if (facts[PREPARED].known && facts[PREPARED].value >= old_s) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_roll_back_prepared, facts[PREPARED].detail);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "a prepared transaction has held its locks for %lld s. Commit it or roll it back",
                         "uma transação preparada mantém seus locks há %lld s. Confirme-a ou desfaça-a",
                         (long long)facts[PREPARED].value);
  }
  snprintf(wal, sizeof wal, "%s-wal", facts[FILE_PATH].detail);
  if (!facts[FILE_PATH].known || stat(wal, &file) != 0 || file.st_size / MIB < LARGE_WAL_MIB) return;
  trilha_buffer_add_string(&d->fix, TRILHA_OS_LIST_USERS);
  trilha_doctor_add_word(&d->fix, trilha_text_of(d->options->may_name_places ? facts[FILE_PATH].detail : "FILE"));
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the -wal file has %lld MiB: a program keeps a read transaction open. End that program",
                       "o arquivo -wal tem %lld MiB: um programa mantém uma leitura aberta. Encerre esse programa",
                       (long long)(file.st_size / MIB));
}

static void check_disk(trilha_doctor *d, const fact *facts) {
  struct statvfs disk;
  if (facts[SLOT].value / MIB >= LARGE_WAL_MIB) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_drop_slot, facts[SLOT].detail);
    trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                         "the inactive replication slot %s keeps %lld MiB of WAL. Restart its reader, or drop it",
                         "o slot de replicação inativo %s retém %lld MiB de WAL. Reinicie seu leitor ou remova-o",
                         facts[SLOT].detail, (long long)(facts[SLOT].value / MIB));
  } else if (!facts[FILE_PATH].known) {
    trilha_doctor_report(d, TRILHA_FINDING_OK, "PostgreSQL does not report free disk space: monitor it on the server",
                         "o PostgreSQL não informa o espaço livre em disco: monitore-o no servidor");
  }
  if (!facts[FILE_PATH].known || statvfs(facts[FILE_PATH].detail, &disk) != 0) return;
  long long free_mib = (long long)((uint64_t)disk.f_bavail * disk.f_frsize / MIB);
  if (free_mib >= LOW_DISK_MIB) return;
  trilha_buffer_add_string(&d->fix, TRILHA_OS_SHOW_DISK);
  if (d->options->may_name_places) trilha_doctor_add_word(&d->fix, trilha_text_of(facts[FILE_PATH].detail));
  trilha_doctor_report(d, free_mib < FULL_DISK_MIB ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING,
                       "the disk has %lld MiB free, and writes fail when it is full. Free space, purge or archive",
                       "o disco tem %lld MiB livres, e a escrita falha quando ele enche. Libere espaço, expurgue ou "
                       "arquive",
                       free_mib);
}

void trilha_doctor_database(trilha_doctor *d, const char *url) {
  static const struct {
    const char *name;
    void (*run)(trilha_doctor *d, const fact *facts);
  } checks[] = {{"version", check_version},
                {"server", check_server},
                {"hosts", check_hosts},
                {"transactions", check_transactions},
                {"disk", check_disk}};
  fact facts[FACTS] = {[SERVER_VERSION] = {.name = "server_version"},
                       [FSYNC] = {.name = "fsync"},
                       [FULL_PAGE_WRITES] = {.name = "full_page_writes"},
                       [CONNECTIONS] = {.name = "connections_free"},
                       [XID_AGE] = {.name = "xid_age"},
                       [TRANSACTION] = {.name = "transaction_seconds"},
                       [HIDDEN_SNAPSHOT] = {.name = "hidden_snapshot_age"},
                       [PREPARED] = {.name = "prepared_seconds"},
                       [SLOT] = {.name = "slot_bytes"},
                       [READ_ONLY] = {.name = "read_only"},
                       [STANDBY] = {.name = "standby"},
                       [STANDBYS] = {.name = "standbys_connected"},
                       [PRIMARIES] = {.name = "primaries"},
                       [UNREACHABLE] = {.name = "hosts_unreachable"},
                       [TLS_UNVERIFIED] = {.name = "tls_unverified"},
                       [FILE_PATH] = {.name = "file"}};
  trilha_error error = {0};
  if (trilha_inspect_database(url, keep_fact, facts, &error) != TRILHA_OK) {
    trilha_doctor_begin(d, "server");
    trilha_doctor_report_error(d, &error);
    return;
  }
  for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
    if ((checks[i].run == check_server || checks[i].run == check_hosts) && !facts[SERVER_VERSION].known) continue;
    trilha_doctor_begin(d, checks[i].name);
    checks[i].run(d, facts);
    trilha_doctor_end(d);
  }
}
