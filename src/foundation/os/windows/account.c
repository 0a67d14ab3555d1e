/* os/windows/account: the process's user, and files that only this user may read. */
#include "os/windows/windows_internal.h"
/* These need windows.h first. */
#include <aclapi.h>
#include <lmcons.h>
#include <sddl.h>

typedef struct account {
  TOKEN_USER token;
  char sid[SECURITY_MAX_SID_SIZE];
} account;

static bool find_user(account *out) {
  HANDLE token = NULL;
  if (!OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &token)) return false;
  const bool found = GetTokenInformation(token, TokenUser, out, sizeof *out, &(DWORD){0});
  CloseHandle(token);
  return found;
}

void trilha_os_user_name(char *out, size_t size) {
  wchar_t name[UNLEN + 1];
  if (!GetUserNameW(name, &(DWORD){ARRAYSIZE(name)}) || !trilha_windows_narrow(name, out, size))
    snprintf(out, size, "unknown");
}

/* The list names the user and not the owner, who is the group of administrators in an elevated process. */
PSECURITY_DESCRIPTOR trilha_windows_private_descriptor(void) {
  PSECURITY_DESCRIPTOR descriptor = NULL;
  account user;
  char *sid = NULL, list[256];
  if (!find_user(&user) || !ConvertSidToStringSidA(user.token.User.Sid, &sid)) return NULL;
  snprintf(list, sizeof list, "D:P(A;;FA;;;%s)(A;;FA;;;SY)", sid); /* P: it inherits nothing */
  LocalFree(sid);
  return ConvertStringSecurityDescriptorToSecurityDescriptorA(list, SDDL_REVISION_1, &descriptor, NULL) ? descriptor
                                                                                                        : NULL;
}

bool trilha_os_is_private(int fd) {
  PSECURITY_DESCRIPTOR descriptor = NULL;
  ACL *list = NULL;
  account user;
  if (!find_user(&user) || GetSecurityInfo(trilha_windows_handle(fd), SE_FILE_OBJECT, DACL_SECURITY_INFORMATION, NULL,
                                           NULL, &list, NULL, &descriptor) != ERROR_SUCCESS)
    return false;
  bool is_private = list != NULL; /* no list admits everybody */
  for (DWORD i = 0; is_private && i < list->AceCount; i++) {
    ACCESS_ALLOWED_ACE *entry = NULL;
    is_private = GetAce(list, i, (void **)&entry) &&
                 (entry->Header.AceType != ACCESS_ALLOWED_ACE_TYPE || EqualSid(&entry->SidStart, user.token.User.Sid) ||
                  IsWellKnownSid(&entry->SidStart, WinLocalSystemSid));
  }
  LocalFree(descriptor);
  return is_private;
}
