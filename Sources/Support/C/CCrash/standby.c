// Dispatch runs Swift's tasks, timers and signal handlers on workers that exit after five idle seconds. If it cannot start a
// worker, it blocks the thread that needs one until it can, and that may be an event loop or the thread of all timers.
// So such a worker is deferred: it runs on a standby thread, or starts once that is possible again.
#define _GNU_SOURCE
#include "standby.h"

#include "CCrash.h"

#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)

void apus_start_standby_threads(void) {}

void apus_end_startup(void) {}

#else

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/// One thread for each root queue that a node uses, which are those of tasks and of signals, and one that retries.
enum { standby_count = 3 };

struct worker {
    thread_function *function;
    /// The argument of the function, which is the worker's root queue.
    void *queue;
    struct worker *next;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static bool has_standby;
/// The deferred workers. Dispatch limits the workers of each queue, and so the length of this list.
static struct worker *deferred;
/// The queue that each standby thread works for, or NULL.
static void *served[standby_count];

static bool is_served(const void *queue) {
    for (int index = 0; index < standby_count; index++) {
        if (served[index] == queue) return true;
    }
    return false;
}

static bool start_detached(thread_function *function, void *argument) {
    pthread_t thread;
    return apus_create_thread(&thread, NULL, function, argument) == 0 && pthread_detach(thread) == 0;
}

/// Starts the deferred workers that can start, and removes and returns the first that needs a standby thread, if any.
///
/// A queue gets only one standby thread, because the workers of a busy queue never exit.
static struct worker *take_worker(void) {
    for (struct worker **link = &deferred; *link != NULL;) {
        struct worker *worker = *link;
        if (start_detached(worker->function, worker->queue)) {
            *link = worker->next;
            free(worker);
        } else if (is_served(worker->queue)) {
            link = &worker->next;
        } else {
            *link = worker->next;
            return worker;
        }
    }
    return NULL;
}

static void *stand_by(void *slot) {
    void **queue = slot;
    pthread_mutex_lock(&lock);
    for (;;) {
        struct worker *worker = take_worker();
        if (worker != NULL) {
            *queue = worker->queue;
            pthread_mutex_unlock(&lock);
            worker->function(worker->queue);
            free(worker);
            pthread_mutex_lock(&lock);
            *queue = NULL;
        } else if (deferred == NULL) {
            pthread_cond_wait(&changed, &lock);
        } else {
            pthread_cond_timedwait(&changed, &lock, &(struct timespec){.tv_sec = time(NULL) + 2});
        }
    }
}

bool apus_defer_worker(const pthread_attr_t *attributes, thread_function *function, void *argument) {
    // Only Dispatch creates threads in the detached state, and it does not use their IDs.
    int state;
    if (attributes == NULL || pthread_attr_getdetachstate(attributes, &state) != 0 || state != PTHREAD_CREATE_DETACHED) return false;
    pthread_mutex_lock(&lock);
    struct worker *worker = has_standby ? malloc(sizeof *worker) : NULL;
    bool is_deferred = worker != NULL;
    if (is_deferred) {
        *worker = (struct worker){function, argument, deferred};
        deferred = worker;
        pthread_cond_broadcast(&changed);
    }
    pthread_mutex_unlock(&lock);
    return is_deferred;
}

/// Whether a shortage needs no message: it has been reported, or the node is running and handles it.
static atomic_bool is_quiet;

void apus_report_thread_shortage(void) {
    static const char message[] = "apus: cannot start a thread; raise TasksMax=, the pids limit or ulimit -u\n";
    if (!atomic_exchange(&is_quiet, true)) (void)!write(STDERR_FILENO, message, sizeof message - 1);
}

void apus_end_startup(void) { is_quiet = true; }

void apus_start_standby_threads(void) {
    pthread_mutex_lock(&lock);
    if (!has_standby) {
        for (int index = 0; index < standby_count; index++) has_standby |= start_detached(stand_by, &served[index]);
    }
    pthread_mutex_unlock(&lock);
}

#endif
