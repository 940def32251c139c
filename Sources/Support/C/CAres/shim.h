#pragma once
#if !__has_include(<ares.h>)
#error "c-ares is missing: apt-get install libc-ares-dev"
#endif
// Later releases prefer functions that Debian 12 does not have.
#define CARES_NO_DEPRECATED
#include <ares.h>
#include <arpa/nameser.h>

/// The options, with room for those of later releases: a program may run with a newer library than it was built with, which
/// reads more of them. What is 0 there is off.
struct cares_options {
    struct ares_options known;
    char later[256];
};

/// ARES_OPT_QUERY_CACHE of c-ares 1.31 and later, which earlier releases pass over; with the option at 0 there is no cache.
///
/// Who asks anew because a connection failed wants to hear what is new.
static const int cares_query_cache = 1 << 21;
