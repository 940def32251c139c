#pragma once
#include <nettle/bignum.h>
#include <nettle/dsa.h>
#include <nettle/ecc-curve.h>
#include <nettle/ecc.h>
#include <nettle/ecdsa.h>
#include <nettle/eddsa.h>
#include <nettle/rsa.h>

// Checks of signatures. Swift has no numbers of any size, so all of them are bytes here, the highest first.

// Whether a signature by RSA is that of a hash. With `info`, which names the hash and has it, by PKCS #1 version 1.5; without, by
// PSS with a salt as long as the hash.
static inline int apus_rsa_verify(
    const uint8_t *modulus, size_t modulus_size, const uint8_t *exponent, size_t exponent_size, const uint8_t *info,
    size_t info_size, const uint8_t *digest, size_t digest_size, const uint8_t *signature, size_t signature_size) {
    struct rsa_public_key key;
    struct dsa_signature numbers;
    int result = 0;
    rsa_public_key_init(&key);
    dsa_signature_init(&numbers);
    nettle_mpz_set_str_256_u(key.n, modulus_size, modulus);
    nettle_mpz_set_str_256_u(key.e, exponent_size, exponent);
    nettle_mpz_set_str_256_u(numbers.s, signature_size, signature);
    if (rsa_public_key_prepare(&key) && signature_size == key.size) {
        if (info_size > 0) {
            result = rsa_pkcs1_verify(&key, info_size, info, numbers.s);
        } else if (digest_size == 32) {
            result = rsa_pss_sha256_verify_digest(&key, digest_size, digest, numbers.s);
        } else if (digest_size == 48) {
            result = rsa_pss_sha384_verify_digest(&key, digest_size, digest, numbers.s);
        } else if (digest_size == 64) {
            result = rsa_pss_sha512_verify_digest(&key, digest_size, digest, numbers.s);
        }
    }
    dsa_signature_clear(&numbers);
    rsa_public_key_clear(&key);
    return result;
}

// Whether a signature by ECDSA is that of a hash. `size` is that of a coordinate and of each half of the signature: 32 for the
// curve P-256, 48 for P-384, 66 for P-521.
static inline int apus_ecdsa_verify(
    size_t size, const uint8_t *point, const uint8_t *digest, size_t digest_size, const uint8_t *signature) {
    const struct ecc_curve *curve =
        size == 32 ? nettle_get_secp_256r1() : size == 48 ? nettle_get_secp_384r1() : nettle_get_secp_521r1();
    struct ecc_point key;
    struct dsa_signature numbers;
    int result = 0;
    ecc_point_init(&key, curve);
    dsa_signature_init(&numbers);
    nettle_mpz_set_str_256_u(numbers.r, size, point);
    nettle_mpz_set_str_256_u(numbers.s, size, point + size);
    // False for a point that is not on the curve.
    if (ecc_point_set(&key, numbers.r, numbers.s)) {
        nettle_mpz_set_str_256_u(numbers.r, size, signature);
        nettle_mpz_set_str_256_u(numbers.s, size, signature + size);
        result = ecdsa_verify(&key, digest_size, digest, &numbers);
    }
    dsa_signature_clear(&numbers);
    ecc_point_clear(&key);
    return result;
}
