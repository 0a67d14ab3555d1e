/* cli/doctor/self_test: runs each check in a process group of its own, so that a hang or a crash is a finding too. */
#include "cli/doctor/self_test.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "cli/core/cli_internal.h"
#include "cli/doctor/self_checks.h"
#include "os/os.h"

enum { CHECK_S = 120, LOOK_MS = 50, TEXT_SIZE = 512 };

typedef struct check {
  const char *name, *passed;
  bool (*run)(trilha_error *error);
} check;

static const check checks[] = {
    {"locks", "file locks exclude each other, and three writers at once lost nothing", trilha_cli_check_locks},
    {"wake_ups", "processes, threads, timers, signals and aborted connections wake their waiters",
     trilha_cli_check_wake_ups},
    {"killed_writer", "killed writers lost nothing that was acknowledged, and blocked nobody",
     trilha_cli_check_killed_writer},
    {"files", "long and accented names work, a keyring is private and can be replaced, and a backup succeeds",
     trilha_cli_check_files}};

/* A check's task is the digit of its index, followed by the folder. Other tasks are those of the checks' own clones. */
static void run_task(const char *task, int answer) {
  trilha_error error = {.text = "cannot enter the temporary folder"};
  char text[TEXT_SIZE] = "";
  const size_t index = (size_t)(*task - '0');
  if (index >= sizeof checks / sizeof checks[0]) {
    trilha_cli_check_task(task, answer);
    return;
  }
  if (chdir(task + 1) != 0 || !checks[index].run(&error)) snprintf(text, sizeof text, "%.511s", error.text);
  (void)!write(answer, text, sizeof text);
}

/* Leaves `problem` empty if the check passed. */
static void run_check(size_t index, const char *folder, char problem[TEXT_SIZE]) {
  char task[PATH_MAX + 1];
  int ends[2] = {-1, -1};
  trilha_os_clone child;
  snprintf(task, sizeof task, "%c%s", (int)('0' + index), folder);
  const bool started = trilha_os_pipe(ends) && trilha_os_clone_start(&child, run_task, task, ends[1], 2 * CHECK_S);
  snprintf(problem, TEXT_SIZE, "cannot start a process: %s", strerror(errno));
  if (ends[1] >= 0) close(ends[1]);
  if (started) {
    const trilha_deadline deadline = trilha_deadline_in_ms(CHECK_S * INT64_C(1000));
    bool ended = false;
    while (!ended && !trilha_deadline_passed(deadline) && !*trilha_cli_interrupted())
      ended = trilha_os_wait_readable(ends[0], LOOK_MS) > 0;
    if (*trilha_cli_interrupted())
      snprintf(problem, TEXT_SIZE, "the self-test was interrupted, so there is no result");
    else if (!ended || read(ends[0], problem, TEXT_SIZE) != TEXT_SIZE)
      snprintf(problem, TEXT_SIZE, ended ? "the check's process crashed" : "the check did not finish");
    trilha_os_clone_kill(&child);
    trilha_os_clone_wait(&child);
  }
  if (ends[0] >= 0) close(ends[0]);
}

/* The current folder comes first, because its file system is the one that a database would be on. */
static bool make_folder(char folder[PATH_MAX], bool *ret_elsewhere) {
  char current[PATH_MAX];
  const char *const parents[] = {getcwd(current, sizeof current), getenv("TMPDIR"), "/tmp", getenv("TEMP")};
  for (size_t i = 0; i < sizeof parents / sizeof parents[0]; i++) {
    if (parents[i] == NULL || *parents[i] == '\0') continue;
    const int size =
        snprintf(folder, PATH_MAX, "%s/trilha-self-test-XXXXXX", strcmp(parents[i], "/") == 0 ? "" : parents[i]);
    *ret_elsewhere = i > 0;
    if (size < PATH_MAX && mkdtemp(folder) != NULL) return true;
  }
  return false;
}

static void remove_folder(const char *folder) {
  DIR *files = opendir(folder);
  if (files == NULL) return;
  for (const struct dirent *file = readdir(files); file != NULL; file = readdir(files)) {
    char path[2 * PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", folder, file->d_name);
    if (file->d_name[0] != '.') unlink(path);
  }
  closedir(files);
  rmdir(folder);
}

/* Leases on SQLite count from the boot. */
static trilha_finding describe_system(const char *folder, bool elsewhere, char *text, size_t size) {
  struct utsname system = {0};
  char boot_id[37];
  uname(&system);
  trilha_clock_boot_id(boot_id);
  snprintf(text, size, "Trilha %s on %s %s %s, in %s%s%s", trilha_version(), system.sysname, system.release,
           system.machine, folder, elsewhere ? "; the current folder is not writable, and was not tried" : "",
           *boot_id == '\0' ? "; the system has no boot id, so a lease can outlast a reboot" : "");
  return (trilha_finding){elsewhere || *boot_id == '\0' ? TRILHA_FINDING_WARNING : TRILHA_FINDING_OK, "system",
                          "machine", text, NULL};
}

void trilha_cli_self_test(void (*visit)(void *user, const trilha_finding *finding), void *user) {
  char folder[PATH_MAX], text[PATH_MAX + TEXT_SIZE];
  bool elsewhere = false;
  trilha_os_clone_resume(run_task);
  trilha_cli_interrupt_install();
  if (!make_folder(folder, &elsewhere)) {
    visit(user,
          &(trilha_finding){TRILHA_FINDING_PROBLEM, "system", "machine",
                            "cannot create a folder here, in TMPDIR or in /tmp: run it in a writable folder", NULL});
    return;
  }
  const trilha_finding system = describe_system(folder, elsewhere, text, sizeof text);
  visit(user, &system);
  for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
    run_check(i, folder, text);
    visit(user, &(trilha_finding){*text == '\0' ? TRILHA_FINDING_OK : TRILHA_FINDING_PROBLEM, checks[i].name, "machine",
                                  *text == '\0' ? checks[i].passed : text, NULL});
    if (*trilha_cli_interrupted()) break;
  }
  remove_folder(folder);
}
