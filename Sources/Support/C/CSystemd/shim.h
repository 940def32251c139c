#pragma once
#if !__has_include(<systemd/sd-daemon.h>)
#error "libsystemd is missing: apt-get install libsystemd-dev"
#endif
#include <systemd/sd-daemon.h>
