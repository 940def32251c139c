#pragma once
#if !__has_include(<gnutls/abstract.h>)
#error "GnuTLS is missing: apt-get install libgnutls28-dev"
#endif
#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <gnutls/x509.h>

// The library's function for this is a variable, which Swift takes for state that threads share.
static inline void apus_gnutls_release(gnutls_datum_t bytes) { gnutls_free(bytes.data); }
