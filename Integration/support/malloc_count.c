// Counts heap allocations of a program: preload it with LD_PRELOAD and name a file in APUS_MALLOC_COUNT, which then always holds three
// 64-bit numbers: the allocations so far, and the blocks and bytes in use. Unlike mallinfo(3), these exclude the allocator's caches.
// They also exclude libdispatch's work items, of which each thread caches up to 1,024. For glibc.
// A file named in APUS_MALLOC_BYTES holds two more: the bytes allocated so far, and the peak of the bytes in use, which a reader may reset.
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

extern void *__libc_malloc(size_t size);
extern void *__libc_calloc(size_t count, size_t size);
extern void *__libc_realloc(void *old, size_t size);
extern void *__libc_memalign(size_t alignment, size_t size);
extern void __libc_free(void *memory);

struct counters {
    _Atomic uint64_t allocations;
    _Atomic int64_t blocks;
    _Atomic int64_t bytes;
};

struct totals {
    _Atomic int64_t allocated;
    _Atomic int64_t peak;
};

// Allocations before the files exist are the loader's own: they are counted here, and left out of the files.
static struct counters early;
static struct counters *counters = &early;
static struct totals *totals;

// Maps the file that an environment variable names, or returns `fallback`.
static void *share(const char *variable, size_t size, void *fallback) {
    const char *path = getenv(variable);
    if (path == NULL) return fallback;
    int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0) return fallback;
    void *shared = ftruncate(file, size) == 0 ? mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0) : MAP_FAILED;
    close(file);
    return shared == MAP_FAILED ? fallback : shared;
}

__attribute__((constructor)) static void share_counters(void) {
    counters = share("APUS_MALLOC_COUNT", sizeof *counters, &early);
    totals = share("APUS_MALLOC_BYTES", sizeof *totals, NULL);
}

// Counts a block as taken (1) or returned (-1). A null pointer and a work item have size 0.
static void count_block(size_t size, int sign) {
    if (size == 0) return;
    atomic_fetch_add_explicit(&counters->blocks, sign, memory_order_relaxed);
    int64_t before = atomic_fetch_add_explicit(&counters->bytes, sign * (int64_t)size, memory_order_relaxed);
    if (totals == NULL || sign < 0) return;
    atomic_fetch_add_explicit(&totals->allocated, size, memory_order_relaxed);
    int64_t used = before + (int64_t)size, peak = totals->peak;
    while (peak < used && !atomic_compare_exchange_weak(&totals->peak, &peak, used)) continue;
}

static void *counted(void *memory) {
    atomic_fetch_add_explicit(&counters->allocations, 1, memory_order_relaxed);
    count_block(malloc_usable_size(memory), 1);
    return memory;
}

// libdispatch takes a work item with calloc(1, 64). Such a block has eight spare bytes, in which a mark identifies it.
enum { WORK_ITEM_SIZE = 64 };
static const uint64_t WORK_ITEM_MARK = 0x9d1c7be4a05f3862;

static uint64_t *mark_of(void *memory) { return (uint64_t *)((char *)memory + WORK_ITEM_SIZE); }

static void *new_work_item(void) {
    atomic_fetch_add_explicit(&counters->allocations, 1, memory_order_relaxed);
    void *memory = __libc_calloc(1, WORK_ITEM_SIZE + sizeof WORK_ITEM_MARK);
    if (memory != NULL) *mark_of(memory) = WORK_ITEM_MARK;
    return memory;
}

// Returns the size with which a block was counted, and removes its mark.
static size_t release(void *memory) {
    size_t size = malloc_usable_size(memory);
    if (size <= WORK_ITEM_SIZE || *mark_of(memory) != WORK_ITEM_MARK) return size;
    *mark_of(memory) = 0;
    return 0;
}

void *malloc(size_t size) { return counted(__libc_malloc(size)); }

void *calloc(size_t number, size_t size) {
    return number == 1 && size == WORK_ITEM_SIZE ? new_work_item() : counted(__libc_calloc(number, size));
}

void *realloc(void *old, size_t size) {
    size_t old_size = release(old);
    void *memory = __libc_realloc(old, size);
    if (memory != NULL || size == 0) count_block(old_size, -1);
    return counted(memory);
}

void free(void *memory) {
    count_block(release(memory), -1);
    __libc_free(memory);
}

void *memalign(size_t alignment, size_t size) { return counted(__libc_memalign(alignment, size)); }

void *aligned_alloc(size_t alignment, size_t size) { return memalign(alignment, size); }

int posix_memalign(void **result, size_t alignment, size_t size) {
    if (alignment % sizeof(void *) != 0 || (alignment & (alignment - 1)) != 0 || alignment == 0) return EINVAL;
    void *memory = memalign(alignment, size);
    if (memory == NULL) return ENOMEM;
    *result = memory;
    return 0;
}
