#pragma once

/// The version of this build, by semantic versioning.
const char *apus_version(void);
