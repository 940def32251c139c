#pragma once

/// Makes each fatal signal write a line to standard error before it ends the process.
///
/// Call it before the first thread starts. It does nothing in a sanitizer build, which has its own handlers.
/// `awaited_thread` returns the pthread_t of the thread to report when another process sends SIGABRT, or 0 for any thread.
void apus_report_crashes(unsigned long (*awaited_thread)(void));

/// Starts the threads on which tasks, timers and signal handlers run while the process can start no other thread.
///
/// It does nothing in a sanitizer build.
void apus_start_standby_threads(void);

/// Stops the reports of threads that cannot start, which a running node handles itself.
void apus_end_startup(void);
