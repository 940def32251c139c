#pragma once
#if !__has_include(<crypt.h>)
#error "libcrypt is missing: apt-get install libcrypt-dev"
#endif

// Password hashes of crypt(3), which Swift's Glibc module does not have. Nothing is included: see the header of CLinux.
extern char *crypt_ra(const char *phrase, const char *setting, void **data, int *size);
extern char *crypt_gensalt_rn(
    const char *prefix, unsigned long count, const char *random, int random_size, char *output, int output_size);
extern void explicit_bzero(void *bytes, unsigned long count);
extern void free(void *memory);

// Hashes a phrase as a setting says, or a whole hash, and leaves nothing of the phrase in memory; returns the length of the
// hash, which is 0 for a setting that the library does not know.
static inline int apus_crypt(const char *phrase, const char *setting, char *output, int size) {
    void *data = 0;
    int data_size = 0, length = 0;
    const char *hash = crypt_ra(phrase, setting, &data, &data_size);
    // What begins with a star is an error.
    if (hash && hash[0] != '*') {
        for (; length < size && hash[length]; length++) output[length] = hash[length];
    }
    if (data) {
        explicit_bzero(data, (unsigned long)data_size);
        free(data);
    }
    return length;
}
