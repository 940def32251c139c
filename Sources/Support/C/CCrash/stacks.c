// A thread whose stack has overflowed can run a signal handler only on a second stack, which the thread itself must set up.
// SwiftNIO and Swift's runtime offer no hook for that, so the program replaces pthread_create. Sanitizers replace it too.
#define _GNU_SOURCE
#include "stacks.h"

#include "standby.h"

#if !__has_feature(address_sanitizer) && !__has_feature(thread_sanitizer)

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

typedef int create_function(pthread_t *, const pthread_attr_t *, thread_function *, void *);

struct thread_start {
    thread_function *function;
    void *argument;
};

static bool is_enabled;
/// Holds each thread's signal stack, and frees it when the thread exits.
static pthread_key_t stack_key;

/// The system's size covers the saved registers. The addition is for the unwinder, and takes no memory until it is used.
static size_t stack_size(void) { return (size_t)sysconf(_SC_SIGSTKSZ) + 32 * 1024; }

static void free_stack(void *memory) {
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    munmap(memory, stack_size());
}

/// If there is no memory, the thread runs without the stack, and only its stack overflow goes unreported.
static void add_stack(void) {
    void *memory = mmap(NULL, stack_size(), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (memory == MAP_FAILED) return;
    stack_t stack = {.ss_sp = memory, .ss_size = stack_size()};
    if (sigaltstack(&stack, NULL) != 0 || pthread_setspecific(stack_key, memory) != 0) free_stack(memory);
}

static void *run_thread(void *pointer) {
    struct thread_start start = *(struct thread_start *)pointer;
    free(pointer);
    add_stack();
    return start.function(start.argument);
}

int apus_create_thread(pthread_t *thread, const pthread_attr_t *attributes, thread_function *function, void *argument) {
    create_function *create = (create_function *)dlsym(RTLD_NEXT, "pthread_create");
    if (!is_enabled) return create(thread, attributes, function, argument);
    struct thread_start *start = malloc(sizeof *start);
    if (start == NULL) return EAGAIN;
    *start = (struct thread_start){function, argument};
    int status = create(thread, attributes, run_thread, start);
    if (status != 0) free(start);
    return status;
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, thread_function *function, void *argument) {
    int status = apus_create_thread(thread, attributes, function, argument);
    if (status != EAGAIN) return status;
    if (apus_defer_worker(attributes, function, argument)) return 0;
    apus_report_thread_shortage();
    return status;
}

void apus_use_signal_stacks(void) {
    is_enabled = pthread_key_create(&stack_key, free_stack) == 0;
    if (is_enabled) add_stack();
}

#endif
