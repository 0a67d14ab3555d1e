/* cli/log/scripts: printing migrations, or adding them to a migration tool's folder. */
#include "cli/log/scripts.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "cli/core/record.h"
#include "os/os.h"
#include "trilha/setup.h"

/* clang-format off */
#define SAY_NEEDS_OPTION  "--%s needs --%s", "--%s exige --%s"
#define SAY_NEEDS_EITHER  "--pending needs --print-sql or --write-sql", "--pending exige --print-sql ou --write-sql"
#define SAY_NOT_BOTH      "give --print-sql or --write-sql, not both", "informe --print-sql ou --write-sql, não os dois"
#define SAY_BAD_PATTERN   "--file-name needs {version} and then {name}, before any /, as in V{version}__{name}.sql", \
                          "--file-name exige {version} e depois {name}, antes de qualquer /, como em V{version}__{name}.sql"
#define SAY_NO_FOLDER     "--write-sql needs the name of a folder", "--write-sql exige o nome de uma pasta"
#define SAY_NONE_MISSING  "no migration is missing", "não falta nenhuma migração"
#define SAY_FILE_WRITTEN  "written", "escrito"
#define SAY_FILE_PLANNED  "would be written", "seria escrito"
/* clang-format on */

#define VERSION "{version}"
#define NAME    "{name}"

enum { VERSION_DIGITS = 4, VERSION_DIGITS_MOST = 18 };

typedef struct migration_folder {
  trilha_cli *cli;
  const char *path, *schema;
  const char *pattern, *version_at, *name_at; /* the last two point into the first */
  trilha_buffer entries;                      /* the names in the folder, one a line */
  long long version;                          /* the highest so far */
  int digits;
  size_t written;
} migration_folder;

static void add_name(trilha_buffer *out, const migration_folder *f, const char *migration) {
  trilha_buffer_add_string(out, "trilha_");
  if (f->schema != NULL) trilha_buffer_add_format(out, "%s_", f->schema);
  trilha_buffer_add_string(out, migration);
}

static bool has_file(void *user, const char *migration) {
  migration_folder *f = user;
  TRILHA_BUFFER_SCOPED name;
  trilha_buffer_init(&name, 0);
  add_name(&name, f, migration);
  return name.failed == TRILHA_OK && strstr(trilha_buffer_text(&f->entries).data, name.data) != NULL;
}

/* Tools run files in the order of their versions and refuse one that precedes an applied one, so new files continue the
 * folder's own numbering, whether it counts or uses timestamps. */
static void note_version(migration_folder *f, const char *entry) {
  size_t prefix = (size_t)(f->version_at - f->pattern);
  if (strncmp(entry, f->pattern, prefix) != 0) return;
  size_t digits = strspn(entry + prefix, "0123456789");
  if (digits == 0 || digits > VERSION_DIGITS_MOST) return;
  long long version = strtoll(entry + prefix, NULL, 10);
  if (version < f->version) return;
  f->version = version;
  f->digits = (int)digits;
}

static trilha_status read_folder(migration_folder *f, trilha_error *error) {
  DIR *folder = opendir(f->path);
  if (folder == NULL && errno == ENOENT) return TRILHA_OK;
  if (folder == NULL)
    return trilha_error_set_errno(error, TRILHA_IO, "FILE_OPEN", errno, "cannot open the folder %s", f->path);
  for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
    trilha_buffer_add_format(&f->entries, "%s\n", entry->d_name);
    note_version(f, entry->d_name);
  }
  closedir(folder);
  return trilha_buffer_check(&f->entries, error);
}

trilha_status trilha_cli_create_file(char *path, const char *text, trilha_error *error) {
  for (char *slash = strpbrk(path + 1, trilha_os_separators); slash != NULL;
       slash = strpbrk(slash + 1, trilha_os_separators)) {
    *slash = '\0';
    if (mkdir(path, 0777) != 0 && errno != EEXIST)
      return trilha_error_set_errno(error, TRILHA_IO, "FILE_WRITE", errno, "cannot create the folder %s", path);
    *slash = '/';
  }
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  if (fd < 0) return trilha_error_set_errno(error, TRILHA_IO, "FILE_WRITE", errno, "cannot create %s", path);
  int failure = 0;
  for (size_t done = 0, size = strlen(text); done < size && failure == 0;) {
    ssize_t n = write(fd, text + done, size - done);
    if (n >= 0)
      done += (size_t)n;
    else if (errno != EINTR)
      failure = errno;
  }
  if (close(fd) != 0 && failure == 0) failure = errno;
  if (failure == 0) return TRILHA_OK;
  unlink(path);
  return trilha_error_set_errno(error, TRILHA_IO, "FILE_WRITE", failure, "cannot write %s", path);
}

static void print_file(trilha_cli *cli, const char *migration, trilha_text path) {
  const trilha_cli_words written = {SAY_FILE_WRITTEN}, planned = {SAY_FILE_PLANNED};
  if (!cli->json) {
    trilha_cli_put_safe(&cli->out, path);
    trilha_cli_putf(&cli->out, ": %s\n", trilha_cli_choose(cli, cli->dry_run ? planned : written));
    return;
  }
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_string(&json, "migration", migration);
  trilha_json_put_string(&json, "what", cli->dry_run ? "pending" : "written");
  trilha_json_put_text(&json, "file", path);
  trilha_cli_put_members(cli, &json);
}

static trilha_status add_file(void *user, const char *migration, const char *sql, trilha_error *error) {
  migration_folder *f = user;
  const char *between = f->version_at + strlen(VERSION);
  TRILHA_BUFFER_SCOPED path;
  trilha_buffer_init(&path, 0);
  trilha_buffer_add_format(&path, "%s%s%.*s%0*lld%.*s", f->path, f->path[strlen(f->path) - 1] == '/' ? "" : "/",
                           (int)(f->version_at - f->pattern), f->pattern, f->digits, ++f->version,
                           (int)(f->name_at - between), between);
  add_name(&path, f, migration);
  trilha_buffer_add_string(&path, f->name_at + strlen(NAME));
  trilha_status status = trilha_buffer_check(&path, error);
  if (status == TRILHA_OK && !f->cli->dry_run) status = trilha_cli_create_file(path.data, sql, error);
  if (status != TRILHA_OK) return status;
  print_file(f->cli, migration, trilha_buffer_text(&path));
  f->written++;
  return TRILHA_OK;
}

static int write_files(trilha_cli *cli, const trilha_cli_args *args, trilha_script_options options) {
  migration_folder f = {.cli = cli, .path = trilha_cli_value(args, "write-sql"), .schema = options.schema};
  if (*f.path == '\0') return trilha_cli_usage(cli, SAY_NO_FOLDER);
  f.digits = VERSION_DIGITS;
  f.pattern = trilha_cli_has(args, "file-name") ? trilha_cli_value(args, "file-name") : VERSION "_" NAME ".sql";
  f.version_at = strstr(f.pattern, VERSION);
  f.name_at = f.version_at == NULL ? NULL : strstr(f.version_at, NAME);
  if (f.name_at == NULL || f.pattern + strcspn(f.pattern, "/") < f.name_at)
    return trilha_cli_usage(cli, SAY_BAD_PATTERN);
  options.skip = has_file;
  options.user = &f;
  trilha_error error = {0};
  trilha_buffer_init(&f.entries, 0);
  trilha_status status = read_folder(&f, &error);
  if (status == TRILHA_OK) status = trilha_migration_files(&options, add_file, &error);
  trilha_buffer_done(&f.entries);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (f.written == 0) trilha_cli_say(cli, SAY_NONE_MISSING);
  return TRILHA_EXIT_OK;
}

static int print_script(trilha_cli *cli, const trilha_script_options *options) {
  char *sql = NULL;
  trilha_error error = {0};
  if (trilha_migration_script(options, &sql, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (*sql == '\0') trilha_cli_say(cli, SAY_NONE_MISSING);
  trilha_cli_puts(&cli->out, sql);
  trilha_free(sql);
  return TRILHA_EXIT_OK;
}

void trilha_cli_apply_max_pause(const trilha_cli_args *args) {
  if (trilha_cli_has(args, "max-pause")) (void)setenv("TRILHA_MAX_PAUSE_MS", trilha_cli_value(args, "max-pause"), 1);
}

unsigned trilha_cli_migration_wait_ms(const trilha_cli_args *args) {
  const int64_t seconds = trilha_cli_number(args, "wait", 0);
  return seconds > INT32_MAX / 1000 ? INT32_MAX : (unsigned)seconds * 1000;
}

bool trilha_cli_wants_scripts(const trilha_cli_args *args) {
  return trilha_cli_has(args, "no-transaction") || trilha_cli_has(args, "write-sql") ||
         trilha_cli_has(args, "file-name") || trilha_cli_has(args, "pending");
}

int trilha_cli_run_scripts(trilha_cli *cli, const trilha_cli_args *args, bool outbox) {
  const trilha_script_options options = {.store_url = cli->store_url,
                                         .schema = outbox ? trilha_cli_value(args, "schema") : NULL,
                                         .outbox = outbox,
                                         .pending_only = trilha_cli_has(args, "pending"),
                                         .no_transaction = trilha_cli_has(args, "no-transaction")};
  bool print = trilha_cli_has(args, "print-sql"), to_files = trilha_cli_has(args, "write-sql");
  cli->of_outbox = outbox;
  if (print && to_files) return trilha_cli_usage(cli, SAY_NOT_BOTH);
  if (to_files) return write_files(cli, args, options);
  if (trilha_cli_has(args, "file-name")) return trilha_cli_usage(cli, SAY_NEEDS_OPTION, "file-name", "write-sql");
  if (print) return print_script(cli, &options);
  if (options.no_transaction) return trilha_cli_usage(cli, SAY_NEEDS_OPTION, "no-transaction", "print-sql");
  return trilha_cli_usage(cli, SAY_NEEDS_EITHER);
}
