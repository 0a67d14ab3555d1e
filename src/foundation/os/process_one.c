/* os/process_one: the duties of process 1 in a container that has no init.
 *
 * The kernel hands every orphan to process 1, and drops the signals for which process 1 has no handler. So process 1
 * only forwards signals and reaps, and a child runs the command as an ordinary process. */
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/os.h"

enum { KILLED_BY_SIGNAL = 128 };

/* A terminal sends these to its whole foreground group. Forwarded too, one Ctrl-C would count as two. */
static bool child_has_it(const siginfo_t *info) {
  return info->si_code == SI_KERNEL && (info->si_signo == SIGINT || info->si_signo == SIGQUIT);
}

static _Noreturn void supervise(pid_t command, const sigset_t *signals) {
  for (;;) {
    siginfo_t info;
    int status = 0;
    if (sigwaitinfo(signals, &info) > 0 && info.si_signo != SIGCHLD && !child_has_it(&info))
      kill(command, info.si_signo);
    for (pid_t ended = waitpid(-1, &status, WNOHANG); ended > 0; ended = waitpid(-1, &status, WNOHANG))
      if (ended == command) _exit(WIFEXITED(status) ? WEXITSTATUS(status) : KILLED_BY_SIGNAL + WTERMSIG(status));
  }
}

void trilha_os_leave_process_one(void) {
  static const int awaited[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
  if (getpid() != 1) return;
  sigset_t signals, before;
  sigemptyset(&signals);
  for (size_t i = 0; i < sizeof awaited / sizeof awaited[0]; i++) sigaddset(&signals, awaited[i]);
  signal(SIGCHLD, SIG_DFL); /* if it were ignored, the command's exit status would be lost */
  sigprocmask(SIG_BLOCK, &signals, &before);
  pid_t command = fork();
  if (command > 0) supervise(command, &signals);
  /* Without a terminal the command leaves our group, so that a signal to the group reaches it once. If fork() failed,
   * the command runs as process 1. */
  if (command == 0 && !isatty(STDIN_FILENO) && !isatty(STDOUT_FILENO) && !isatty(STDERR_FILENO)) setpgid(0, 0);
  sigprocmask(SIG_SETMASK, &before, NULL);
}
