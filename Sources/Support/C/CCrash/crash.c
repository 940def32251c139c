// The handler of fatal signals. The crashed thread may hold any lock, so the handler neither allocates nor locks.
#define _GNU_SOURCE
#include "CCrash.h"

#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)

void apus_report_crashes(unsigned long (*awaited_thread)(void)) {}

#else

#include <dlfcn.h>
#include <link.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>
#include <unwind.h>

#include "CVersion.h"
#include "stacks.h"

enum {
    MAX_FRAMES = 48,
    /// How long the handler waits for a full pipe or terminal.
    WRITE_WAIT_MILLISECONDS = 200,
    /// How long a hung thread gets to begin its report, which it cannot do in an uninterruptible system call.
    FORWARD_WAIT_MILLISECONDS = 1000,
    /// The time after which the process ends, whatever the handler is doing.
    DEADLINE_MICROSECONDS = 500000,
};

static const struct {
    int number;
    const char *name;
} fatal_signals[] = {
    {SIGABRT, "SIGABRT"}, {SIGBUS, "SIGBUS"}, {SIGFPE, "SIGFPE"},   {SIGILL, "SIGILL"},
    {SIGSEGV, "SIGSEGV"}, {SIGSYS, "SIGSYS"}, {SIGTRAP, "SIGTRAP"},
};
#define FATAL_SIGNAL_COUNT (sizeof fatal_signals / sizeof *fatal_signals)

/// The thread that reports the crash, or 0 before the first fatal signal.
static atomic_int reporting_thread;
static volatile sig_atomic_t first_signal;
/// Where the handler continues if a corrupt stack makes the unwinder fault.
static sigjmp_buf after_unwinding;
static volatile sig_atomic_t is_unwinding;
static volatile int frame_count;
static unsigned long (*find_awaited_thread)(void);

/// The report is shorter than PIPE_BUF, so one write keeps it in one piece.
static char line[2048];
static volatile size_t line_length;

static void append(const char *text) {
    // The last byte is reserved for the newline.
    while (*text != '\0' && line_length < sizeof line - 1) line[line_length++] = *text++;
}

/// Appends an address as an offset in its file, which is what addr2line takes. A library's name precedes the offset.
static void append_address(uintptr_t address) {
    struct dl_find_object object;
    if (_dl_find_object((void *)address, &object) != 0) {
        // An address outside all code was overwritten, possibly with a client's data.
        append(" ?");
        return;
    }
    const char *slash = strrchr(object.dlfo_link_map->l_name, '/');
    const char *name = slash != NULL ? slash + 1 : object.dlfo_link_map->l_name;
    append(" ");
    append(name);
    if (*name != '\0') append("+");
    address -= object.dlfo_link_map->l_addr;
    char digits[2 * sizeof address + 1] = {0};
    char *first = digits + sizeof digits - 1;
    do *--first = "0123456789abcdef"[address % 16];
    while ((address /= 16) != 0);
    append("0x");
    append(first);
}

static _Unwind_Reason_Code append_frame(struct _Unwind_Context *context, void *unused) {
    int is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(context, &is_interrupted);
    // The frames before the interrupted one are the handler's.
    if (frame_count == 0 && !is_interrupted) return _URC_NO_REASON;
    if (frame_count > 0 && address == 0) return _URC_END_OF_STACK;
    // A return address may belong to the next line of source code, while the byte before it belongs to the call.
    append_address(is_interrupted ? address : address - 1);
    return ++frame_count < MAX_FRAMES ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static _Unwind_Reason_Code skip_frame(struct _Unwind_Context *context, void *unused) { return _URC_END_OF_STACK; }

/// The unwinder cannot leave a frame that has no code, as after a call through a null pointer, so this appends its caller.
static void append_caller_of_invalid_code(const mcontext_t *registers) {
#if defined(__x86_64__)
    append_address(*(const uintptr_t *)registers->gregs[REG_RSP] - 1);
#elif defined(__aarch64__)
    append_address(registers->regs[30] - 1);
#endif
}

static void write_report(const ucontext_t *context) {
    append("apus: fatal signal ");
    for (size_t index = 0; index < FATAL_SIGNAL_COUNT; index++) {
        if (fatal_signals[index].number == first_signal) append(fatal_signals[index].name);
    }
    append(" in version ");
    append(apus_version());
    append("; backtrace:");
    if (sigsetjmp(after_unwinding, true) == 0) {
        is_unwinding = true;
        _Unwind_Backtrace(append_frame, NULL);
    }
    if (sigsetjmp(after_unwinding, true) == 0) {
        if (frame_count == 1 && line[line_length - 1] == '?') append_caller_of_invalid_code(&context->uc_mcontext);
    }
    is_unwinding = false;
    line[line_length++] = '\n';
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    if (poll(&output, 1, WRITE_WAIT_MILLISECONDS) > 0) (void)!write(STDERR_FILENO, line, line_length);
}

/// Ends the process by the first fatal signal. Returns only in PID 1, which ignores a signal that it sends to itself.
static void raise_first_signal(void) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, first_signal);
    signal(first_signal, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    raise(first_signal);
}

static void end_process(int unused) {
    raise_first_signal();
    _exit(128 + first_signal);
}

static void start_deadline(void) {
    struct sigaction action = {.sa_handler = end_process, .sa_flags = SA_ONSTACK};
    struct itimerval timer = {.it_value.tv_usec = DEADLINE_MICROSECONDS};
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGALRM);
    sigaction(SIGALRM, &action, NULL);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    setitimer(ITIMER_REAL, &timer, NULL);
}

/// A watchdog signals the whole process, and the kernel then picks a thread that is probably idle.
static void forward_to_hung_thread(void) {
    pthread_t thread = find_awaited_thread();
    if (thread == 0 || pthread_equal(thread, pthread_self())) return;
    if (pthread_kill(thread, SIGABRT) == 0) poll(NULL, 0, FORWARD_WAIT_MILLISECONDS);
}

static void handle_fatal_signal(int number, siginfo_t *info, void *context) {
    // abort() and pthread_kill() signal one thread, which gives SI_TKILL.
    if (number == SIGABRT && info->si_code != SI_TKILL) forward_to_hung_thread();
    int reporter = 0;
    if (!atomic_compare_exchange_strong(&reporting_thread, &reporter, gettid())) {
        // The reporting thread or its deadline ends the process.
        while (reporter != gettid()) pause();
        if (is_unwinding) siglongjmp(after_unwinding, 1);
        end_process(0);
    }
    first_signal = number;
    start_deadline();
    write_report(context);
    raise_first_signal();
    // Even PID 1 dies of a signal that its own instruction causes, so let the instruction fault again.
    bool is_fault = info->si_code > 0 && number != SIGSYS && !(number == SIGTRAP && info->si_code == SI_KERNEL);
    if (!is_fault) end_process(0);
}

void apus_report_crashes(unsigned long (*awaited_thread)(void)) {
    find_awaited_thread = awaited_thread;
    // This function and the unwinder initialize themselves on first use, under a lock.
    find_awaited_thread();
    _Unwind_Backtrace(skip_frame, NULL);
    apus_use_signal_stacks();
    struct sigaction action = {.sa_sigaction = handle_fatal_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};
    sigfillset(&action.sa_mask);
    for (size_t index = 0; index < FATAL_SIGNAL_COUNT; index++) sigdelset(&action.sa_mask, fatal_signals[index].number);
    for (size_t index = 0; index < FATAL_SIGNAL_COUNT; index++) sigaction(fatal_signals[index].number, &action, NULL);
}

#endif
