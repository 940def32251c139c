#pragma once
#if !__has_include(<isa-l/igzip_lib.h>)
#error "ISA-L is missing: apt-get install libisal-dev"
#endif
#include <isa-l/igzip_lib.h>

/// Bytes of the memory that a stream needs at level 1
enum { cisal_level_memory = ISAL_DEF_LVL1_DEFAULT };
