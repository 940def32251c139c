#include "CVersion.h"

// Package.swift defines it for a release.
#ifndef APUS_VERSION
#define APUS_VERSION "0.8.0"
#endif

const char *apus_version(void) { return APUS_VERSION; }
