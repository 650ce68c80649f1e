/* Preloaded, it makes libraries load as on macOS: there is no libc.so.6, nor Linux's own calls. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>

static const char *const only_linux[] = {"renameat2", "llistxattr", "lgetxattr", "syncfs",
                                         "fallocate64", "mallopt", NULL};

void *dlsym(void *library, const char *name) {
  void *(*real)(void *, const char *) = dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34");
  for (const char *const *one = only_linux; *one; one++)
    if (strcmp(name, *one) == 0) return real(library, "a_function_of_linux");
  return real(library, name);
}

void *dlopen(const char *path, int flags) {
  void *(*real)(const char *, int) = dlvsym(RTLD_NEXT, "dlopen", "GLIBC_2.34");
  return real(path && strstr(path, "libc.so") ? "a-library-of-linux" : path, flags);
}
