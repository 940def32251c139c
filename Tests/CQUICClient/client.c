#include "CQUICClient.h"

#include <netinet/in.h>
#include <stdio.h>

#include "../../Sources/Support/C/CQUIC/libraries.h"

/// Bytes for a stream, which are kept until that is closed.
typedef struct piece {
    struct piece *next;
    int64_t stream;
    size_t count, sent;
    bool is_last, is_done;
    uint8_t bytes[];
} piece;

struct quic_client {
    ngtcp2_crypto_conn_ref reference;
    ngtcp2_conn *quic;
    gnutls_session_t tls;
    gnutls_certificate_credentials_t credentials;
    void *owner;
    quic_client_event event;
    piece *first, **end;
    struct sockaddr_in address;
    bool is_over;
};

static struct sockaddr_in nowhere = {.sin_family = AF_INET};
static const ngtcp2_path path = {{(struct sockaddr *)&nowhere, sizeof nowhere}, {(struct sockaddr *)&nowhere, sizeof nowhere}};

static ngtcp2_conn *quic_of(ngtcp2_crypto_conn_ref *reference) { return ((quic_client *)reference)->quic; }

static void random_wanted(uint8_t *target, size_t count, const ngtcp2_rand_ctx *context) { quic_random(target, count); }

static int id_wanted(ngtcp2_conn *quic, ngtcp2_cid *id, uint8_t *token, size_t count, void *user) {
    id->datalen = count;
    quic_random(id->data, count);
    quic_random(token, QUIC_RESET_TOKEN_SIZE);
    return 0;
}

static int bytes_came(
    ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t offset, const uint8_t *data, size_t count, void *user, void *unset) {
    quic_client *client = user;
    client->event(client->owner, stream, data, count, flags & NGTCP2_STREAM_DATA_FLAG_FIN, -1);
    return 0;
}

static int reset_came(ngtcp2_conn *quic, int64_t stream, uint64_t size, uint64_t code, void *user, void *unset) {
    quic_client *client = user;
    client->event(client->owner, stream, NULL, 0, false, (long long)code);
    return 0;
}

static int stream_closed(ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t code, void *user, void *unset) {
    quic_client *client = user;
    for (client->end = &client->first; *client->end;) {
        piece *next = *client->end;
        if (next->stream == stream) {
            *client->end = next->next;
            free(next);
        } else {
            client->end = &next->next;
        }
    }
    return 0;
}

static const ngtcp2_callbacks callbacks = {
    .client_initial = ngtcp2_crypto_client_initial_cb,
    .recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb,
    .recv_retry = ngtcp2_crypto_recv_retry_cb,
    .encrypt = ngtcp2_crypto_encrypt_cb,
    .decrypt = ngtcp2_crypto_decrypt_cb,
    .hp_mask = ngtcp2_crypto_hp_mask_cb,
    .update_key = ngtcp2_crypto_update_key_cb,
    .delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb,
    .delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb,
    .get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb,
    .version_negotiation = ngtcp2_crypto_version_negotiation_cb,
    .rand = random_wanted,
    .get_new_connection_id = id_wanted,
    .recv_stream_data = bytes_came,
    .stream_reset = reset_came,
    .stream_close = stream_closed,
};

static void check(int result) {
    if (result != 0) abort();
}

quic_client *quic_client_make(const char *name, unsigned long window, void *owner, quic_client_event event, unsigned long long now) {
    quic_client *client = calloc(1, sizeof *client);
    *client = (quic_client){.reference.get_conn = quic_of, .owner = owner, .event = event, .end = &client->first, .address = nowhere};
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = now;
    ngtcp2_transport_params told;
    ngtcp2_transport_params_default(&told);
    told.initial_max_streams_uni = 3;
    told.initial_max_stream_data_uni = 65536;
    told.initial_max_stream_data_bidi_local = window;
    told.initial_max_data = 1ull << 60;
    told.active_connection_id_limit = 4;
    ngtcp2_cid own = {.datalen = 8}, theirs = {.datalen = 8};
    quic_random(own.data, 8);
    quic_random(theirs.data, 8);
    check(ngtcp2_conn_client_new(&client->quic, &theirs, &own, &path, NGTCP2_PROTO_VER_V1, &callbacks, &settings, &told, NULL, client));
    check(gnutls_init(&client->tls, GNUTLS_CLIENT | GNUTLS_NO_END_OF_EARLY_DATA));
    check(gnutls_priority_set_direct(
        client->tls, "NORMAL:-VERS-ALL:+VERS-TLS1.3:-GROUP-ALL:+GROUP-X25519:%DISABLE_TLS13_COMPAT_MODE", NULL));
    check(ngtcp2_crypto_gnutls_configure_client_session(client->tls));
    check(gnutls_certificate_allocate_credentials(&client->credentials));
    check(gnutls_credentials_set(client->tls, GNUTLS_CRD_CERTIFICATE, client->credentials));
    check(gnutls_alpn_set_protocols(client->tls, &(gnutls_datum_t){(unsigned char *)"h3", 2}, 1, 0));
    check(gnutls_server_name_set(client->tls, GNUTLS_NAME_DNS, name, strlen(name)));
    gnutls_session_set_ptr(client->tls, &client->reference);
    ngtcp2_conn_set_tls_native_handle(client->quic, client->tls);
    return client;
}

void quic_client_free(quic_client *client) {
    ngtcp2_conn_del(client->quic);
    gnutls_deinit(client->tls);
    gnutls_certificate_free_credentials(client->credentials);
    for (piece *next; client->first; client->first = next) {
        next = client->first->next;
        free(client->first);
    }
    free(client);
}

/// Whether an earlier piece of the same stream is not sent yet.
static bool has_to_wait(const quic_client *client, const piece *later) {
    for (const piece *earlier = client->first; earlier != later; earlier = earlier->next) {
        if (earlier->stream == later->stream && !earlier->is_done) return true;
    }
    return false;
}

long quic_client_write(quic_client *client, void *target, unsigned long long now) {
    if (client->is_over || ngtcp2_conn_handle_expiry(client->quic, now) != 0) return 0;
    for (piece *next = client->first; next; next = next->next) {
        if (next->is_done || has_to_wait(client, next)) continue;
        ngtcp2_ssize taken = -1;
        const ngtcp2_vec rest = {next->bytes + next->sent, next->count - next->sent};
        const uint32_t flags = next->is_last ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0;
        long count = ngtcp2_conn_writev_stream(client->quic, NULL, NULL, target, 1500, &taken, flags, next->stream, &rest, rest.len > 0, now);
        if (taken >= 0) next->sent += (size_t)taken;
        next->is_done = count < 0 ? count != NGTCP2_ERR_STREAM_DATA_BLOCKED : taken >= 0 && next->sent == next->count;
        if (count >= 0) return count;
    }
    return ngtcp2_conn_write_pkt(client->quic, NULL, NULL, target, 1500, now);
}

void quic_client_read(quic_client *client, const void *bytes, unsigned long count, unsigned long long now) {
    const ngtcp2_path current = {{(struct sockaddr *)&client->address, sizeof client->address}, path.remote};
    if (!client->is_over) client->is_over = ngtcp2_conn_read_pkt(client->quic, &current, NULL, bytes, count, now) != 0;
}

bool quic_client_migrate(quic_client *client, unsigned long long now) {
    struct sockaddr_in address = client->address;
    address.sin_port++;
    const ngtcp2_path next = {{(struct sockaddr *)&address, sizeof address}, path.remote};
    if (ngtcp2_conn_initiate_immediate_migration(client->quic, &next, now) != 0) return false;
    client->address = address;
    return true;
}

long long quic_client_close_code(quic_client *client) {
    if (!client->is_over) return -1;
    return (long long)ngtcp2_conn_get_ccerr(client->quic)->error_code;
}

long long quic_client_open(quic_client *client, bool is_request) {
    int64_t stream;
    int result = (is_request ? ngtcp2_conn_open_bidi_stream : ngtcp2_conn_open_uni_stream)(client->quic, &stream, NULL);
    return result == 0 ? stream : -1;
}

void quic_client_send(quic_client *client, long long stream, const void *bytes, unsigned long count, bool is_last) {
    if (stream < 0 || (count == 0 && !is_last)) return;
    piece *added = malloc(sizeof *added + count);
    *added = (piece){.stream = stream, .count = count, .is_last = is_last};
    if (count > 0) memcpy(added->bytes, bytes, count);
    *client->end = added;
    client->end = &added->next;
}

void quic_client_cancel(quic_client *client, long long stream, bool resets, bool stops) {
    if (resets) ngtcp2_conn_shutdown_stream_write(client->quic, 0, stream, NGHTTP3_H3_REQUEST_CANCELLED);
    if (stops) ngtcp2_conn_shutdown_stream_read(client->quic, 0, stream, NGHTTP3_H3_REQUEST_CANCELLED);
}

long quic_client_decode(const void *section, unsigned long count, char *text, unsigned long room) {
    nghttp3_qpack_decoder *decoder;
    nghttp3_qpack_stream_context *context;
    check(nghttp3_qpack_decoder_new(&decoder, 0, 0, nghttp3_mem_default()));
    check(nghttp3_qpack_stream_context_new(&context, 0, nghttp3_mem_default()));
    const uint8_t *next = section, *end = next + count;
    long length = 0;
    for (uint8_t flags = 0; length >= 0 && !(flags & NGHTTP3_QPACK_DECODE_FLAG_FINAL);) {
        nghttp3_qpack_nv field;
        nghttp3_ssize used = nghttp3_qpack_decoder_read_request(decoder, context, &field, &flags, next, (size_t)(end - next), 1);
        if (used < 0) {
            length = -1;
        } else if (next += used, flags & NGHTTP3_QPACK_DECODE_FLAG_EMIT) {
            const uint8_t *name = nghttp3_rcbuf_get_buf(field.name).base, *value = nghttp3_rcbuf_get_buf(field.value).base;
            length += snprintf(text + length, room - (size_t)length, "%s: %s\n", name, value);
            if ((size_t)length >= room) length = -1;
            nghttp3_rcbuf_decref(field.name);
            nghttp3_rcbuf_decref(field.value);
        }
    }
    nghttp3_qpack_stream_context_del(context);
    nghttp3_qpack_decoder_del(decoder);
    return length;
}
