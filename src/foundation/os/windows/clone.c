/* os/windows/clone: a second process of this program, which finds its task in a variable. A job object ends it with
 * all its children, also when the parent dies. */
#include "os/windows/windows_internal.h"

#define TASK_VARIABLE "_TRILHA_CLONE_TASK"

/* The new process is suspended. */
static bool create_process(const char *task, HANDLE out, PROCESS_INFORMATION *ret_process) {
  STARTUPINFOW start = {.cb = sizeof start, .dwFlags = STARTF_USESTDHANDLES, .hStdOutput = out};
  wchar_t program[PATH_MAX], *command = _wcsdup(GetCommandLineW());
  const bool created = command != NULL && GetModuleFileNameW(NULL, program, PATH_MAX) > 0 &&
                       setenv(TASK_VARIABLE, task, 1) == 0 &&
                       SetHandleInformation(out, HANDLE_FLAG_INHERIT, HANDLE_FLAG_INHERIT) &&
                       CreateProcessW(program, command, NULL, NULL, TRUE, CREATE_SUSPENDED | CREATE_NEW_PROCESS_GROUP,
                                      NULL, NULL, &start, ret_process);
  if (!created) trilha_windows_fail();
  SetHandleInformation(out, HANDLE_FLAG_INHERIT, 0);
  SetEnvironmentVariableA(TASK_VARIABLE, NULL);
  free(command);
  return created;
}

bool trilha_os_clone_start(trilha_os_clone *clone, trilha_os_clone_main run, const char *task, int out,
                           unsigned group_limit_s) {
  JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits = {.BasicLimitInformation.LimitFlags =
                                                     JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE};
  PROCESS_INFORMATION process;
  if (!create_process(task, trilha_windows_handle(out), &process)) return false;
  HANDLE job = group_limit_s > 0 ? CreateJobObjectW(NULL, NULL) : NULL;
  if (job != NULL && SetInformationJobObject(job, JobObjectExtendedLimitInformation, &limits, sizeof limits))
    AssignProcessToJobObject(job, process.hProcess);
  ResumeThread(process.hThread);
  CloseHandle(process.hThread);
  *clone = (trilha_os_clone){(intptr_t)process.hProcess, (intptr_t)job};
  return true;
}

void trilha_os_clone_resume(trilha_os_clone_main run) {
  const char *task = getenv(TASK_VARIABLE);
  if (task == NULL) return;
  SetHandleInformation(trilha_windows_handle(STDOUT_FILENO), HANDLE_FLAG_INHERIT, 0);
  run(task, STDOUT_FILENO);
  _exit(0);
}

void trilha_os_clone_kill(const trilha_os_clone *clone) {
  if (clone->group != 0) TerminateJobObject((HANDLE)clone->group, 1);
  TerminateProcess((HANDLE)clone->process, 1);
}

void trilha_os_clone_wait(const trilha_os_clone *clone) {
  WaitForSingleObject((HANDLE)clone->process, INFINITE);
  CloseHandle((HANDLE)clone->process);
  if (clone->group != 0) CloseHandle((HANDLE)clone->group);
}
