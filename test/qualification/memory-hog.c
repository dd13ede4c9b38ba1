// Allocates memory whenever more than 16 MiB is available, and never frees any.
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

static long available_kib(void) {
  long kib = 0;
  FILE *meminfo = fopen("/proc/meminfo", "r");
  if (!meminfo) return 0;
  fscanf(meminfo, "MemTotal: %*d kB MemFree: %*d kB MemAvailable: %ld", &kib);
  fclose(meminfo);
  return kib;
}

int main(void) {
  for (;;) {
    if (available_kib() > 16 << 10) mmap(NULL, 1 << 20, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    else usleep(200000);
  }
}
