#pragma once

#include <pthread.h>
#include <stdbool.h>

typedef void *thread_function(void *);

/// Like pthread_create(3), but never uses a standby thread.
int apus_create_thread(pthread_t *thread, const pthread_attr_t *attributes, thread_function *function, void *argument);

/// Takes over a thread that could not be started if it is a Dispatch worker, and returns whether it did.
bool apus_defer_worker(const pthread_attr_t *attributes, thread_function *function, void *argument);

/// Says once on standard error that a thread cannot start, since the libraries that start a node's first threads just abort or wait.
void apus_report_thread_shortage(void);
