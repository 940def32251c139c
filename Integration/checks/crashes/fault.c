// A preloaded library that crashes the thread which calls the function FAULT_IN, once the file FAULT_FILE exists. FAULT names the crash.
// Only threads whose names start with FAULT_THREAD are affected.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static void (*volatile null_function)(void);

static int is_set(const char *name, const char *value) { return strcmp(getenv(name), value) == 0; }

static int overflow(int depth) { return depth < 0 ? 0 : overflow(depth + 1) + 1; }

// Overwrites the saved frame pointer, so that unwinding faults too.
static void smash(void) {
    memset(__builtin_frame_address(0), 'A', sizeof(void *));
    *(volatile int *)NULL = 0;
}

// Makes glibc abort while it holds the allocator's lock.
static void corrupt_heap(void) {
    size_t *volatile block = malloc(4096), *volatile next = malloc(4096);
    block[4096 / sizeof(size_t) + 1] = 1;
    free(block);
    free(next);
}

static int is_chosen_thread(void) {
    char name[16] = "";
    prctl(PR_GET_NAME, name);
    return strncmp(name, getenv("FAULT_THREAD"), strlen(getenv("FAULT_THREAD"))) == 0;
}

static void hang(void) {
    unlink(getenv("FAULT_FILE"));
    for (;;) pause();
}

static void *crash_or_find(const char *function) {
    if (is_set("FAULT_IN", function) && access(getenv("FAULT_FILE"), F_OK) == 0 && is_chosen_thread()) {
        if (is_set("FAULT", "overflow")) overflow(0);
        if (is_set("FAULT", "smash")) smash();
        if (is_set("FAULT", "heap")) corrupt_heap();
        if (is_set("FAULT", "null")) null_function();
        if (is_set("FAULT", "hang")) hang();
        __builtin_trap();
    }
    return dlsym(RTLD_NEXT, function);
}

int usleep(useconds_t time) { return ((typeof(usleep) *)crash_or_find("usleep"))(time); }

int epoll_wait(int set, struct epoll_event *events, int count, int timeout) {
    return ((typeof(epoll_wait) *)crash_or_find("epoll_wait"))(set, events, count, timeout);
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    // Swift's runtime waits for 5 s, and the program's blocking queues for 10 s.
    void *wait = deadline->tv_sec - time(NULL) < 8 ? crash_or_find("sem_timedwait") : dlsym(RTLD_NEXT, "sem_timedwait");
    return ((typeof(sem_timedwait) *)wait)(semaphore, deadline);
}
