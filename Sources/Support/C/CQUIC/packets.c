// Packets that are read and answered without a connection.

#include "libraries.h"

#define RETRY_TOKEN_LIFE (10 * NGTCP2_SECONDS)
#define LATER_TOKEN_LIFE (24 * 3600 * NGTCP2_SECONDS)

bool quic_opening_read(quic_opening *opening, quic_bytes datagram) {
    ngtcp2_version_cid ids;
    ngtcp2_pkt_hd head;
    if (ngtcp2_accept(&head, datagram.start, datagram.count) != 0 || head.version != NGTCP2_PROTO_VER_V1
        || ngtcp2_pkt_decode_version_cid(&ids, datagram.start, datagram.count, QUIC_ID_SIZE) != 0) {
        return false;
    }
    *opening = (quic_opening){.source_id = {ids.scid, ids.scidlen}, .destination_id = {ids.dcid, ids.dcidlen}};
    opening->token = (quic_bytes){head.token, head.tokenlen};
    // The library asks this only of packets without a token, but any bytes pass for one (RFC 9000 section 7.2).
    return ids.dcidlen >= NGTCP2_MIN_INITIAL_DCIDLEN;
}

void quic_opening_check(quic_opening *opening, quic_bytes secret, quic_bytes client, unsigned long long date) {
    const uint8_t *token = opening->token.start;
    const size_t count = opening->token.count;
    if (count == 0) return;
    if (token[0] != NGTCP2_CRYPTO_TOKEN_MAGIC_RETRY) {
        int result = ngtcp2_crypto_verify_regular_token(
            token, count, secret.start, secret.count, client.start, client.count, LATER_TOKEN_LIFE, date);
        opening->proof = result == 0 ? quic_proof_earlier : quic_proof_none;
        return;
    }
    ngtcp2_cid first, destination = id_of(opening->destination_id);
    int result = ngtcp2_crypto_verify_retry_token(
        &first, token, count, secret.start, secret.count, NGTCP2_PROTO_VER_V1, client.start, client.count, &destination,
        RETRY_TOKEN_LIFE, date);
    opening->proof = result == 0 ? quic_proof_retry : quic_proof_wrong;
    if (result != 0) return;
    memcpy(opening->first_id, first.data, first.datalen);
    opening->first_id_count = first.datalen;
}

long quic_write_retry(
    void *target, const quic_opening *opening, quic_bytes new_id, quic_bytes secret, quic_bytes client, unsigned long long date) {
    const ngtcp2_cid source = id_of(opening->source_id), first = id_of(opening->destination_id), next = id_of(new_id);
    uint8_t token[NGTCP2_CRYPTO_MAX_RETRY_TOKENLEN];
    ngtcp2_ssize count = ngtcp2_crypto_generate_retry_token(
        token, secret.start, secret.count, NGTCP2_PROTO_VER_V1, client.start, client.count, &next, &first, date);
    if (count < 0) return 0;
    return ngtcp2_crypto_write_retry(target, QUIC_PACKET_MAX, NGTCP2_PROTO_VER_V1, &source, &next, &first, token, count);
}

long quic_write_refusal(void *target, const quic_opening *opening) {
    const ngtcp2_cid source = id_of(opening->source_id), destination = id_of(opening->destination_id);
    const uint64_t code = opening->proof == quic_proof_wrong ? NGTCP2_INVALID_TOKEN : NGTCP2_CONNECTION_REFUSED;
    return ngtcp2_crypto_write_connection_close(
        target, QUIC_PACKET_MAX, NGTCP2_PROTO_VER_V1, &source, &destination, code, NULL, 0);
}

long quic_write_versions(void *target, quic_bytes source_id, quic_bytes destination_id) {
    const uint32_t version = NGTCP2_PROTO_VER_V1;
    uint8_t unused;
    quic_random(&unused, 1);
    return ngtcp2_pkt_write_version_negotiation(
        target, QUIC_PACKET_MAX, unused | 0x40, source_id.start, source_id.count, destination_id.start, destination_id.count,
        &version, 1);
}

bool quic_make_reset_token(unsigned char *token, quic_bytes id, quic_bytes secret) {
    const ngtcp2_cid known = id_of(id);
    return ngtcp2_crypto_generate_stateless_reset_token(token, secret.start, secret.count, &known) == 0;
}

long quic_write_reset(void *target, unsigned long count, quic_bytes id, quic_bytes secret) {
    uint8_t token[QUIC_RESET_TOKEN_SIZE], noise[64];
    if (count < 21 || count > sizeof noise || !quic_make_reset_token(token, id, secret)) return 0;
    quic_random(noise, sizeof noise);
    return ngtcp2_pkt_write_stateless_reset(target, count, token, noise, count - sizeof token);
}
