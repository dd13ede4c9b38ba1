// unstable-buffer write|read FILE: direct I/O on 200 blocks of 64 KiB, while a second thread changes the buffer.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK = 65536, BLOCKS = 200 };
static volatile char buffer[BLOCK] __attribute__((aligned(4096)));

static void *change_buffer(void *unused) {
  for (;;)
    for (int i = 0; i < BLOCK; i += 512) buffer[i]++;
}

int main(int argc, char **argv) {
  if (argc != 3) return 2;
  int writing = strcmp(argv[1], "write") == 0, failed = 0;
  int fd = open(argv[2], O_RDWR | O_CREAT | O_DIRECT, 0600);
  if (fd < 0) return perror(argv[2]), 2;
  pthread_t thread;
  pthread_create(&thread, NULL, change_buffer, NULL);
  for (int i = 0; i < BLOCKS; i++)
    failed += (writing ? write(fd, (void *)buffer, BLOCK) : read(fd, (void *)buffer, BLOCK)) != BLOCK;
  if (failed) printf("%d of %d calls failed\n", failed, BLOCKS);
  return failed || fsync(fd);
}
