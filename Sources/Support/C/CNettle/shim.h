#pragma once
#if !__has_include(<nettle/gcm.h>)
#error "nettle is missing: apt-get install nettle-dev"
#endif
#include <nettle/aes.h>
#include <nettle/curve25519.h>
#include <nettle/gcm.h>
#include <nettle/hmac.h>
#include <nettle/md5.h>
#include <nettle/memops.h>
#include <nettle/sha1.h>
#include <nettle/sha2.h>
#include "signatures.h"
