#pragma once
#define PCRE2_CODE_UNIT_WIDTH 8
#if !__has_include(<pcre2.h>)
#error "PCRE2 is missing: apt-get install libpcre2-dev"
#endif
#include <pcre2.h>
