// A connection of QUIC: its handshake, its packets and its end.

#include "libraries.h"

// MARK: Errors

void quic_set_error(quic_connection *connection, unsigned long long code) {
    if (!connection->has_error) ngtcp2_ccerr_set_application_error(&connection->error, code, NULL, 0);
    connection->has_error = true;
}

static int fail_with_alert(quic_connection *connection, uint8_t alert) {
    if (!connection->has_error) ngtcp2_ccerr_set_tls_alert(&connection->error, alert, NULL, 0);
    connection->has_error = true;
    return NGTCP2_ERR_CALLBACK_FAILURE;
}

static quic_state state_after(quic_connection *connection, int result) {
    switch (result) {
    case 0: return quic_state_open;
    case NGTCP2_ERR_DRAINING:
    case NGTCP2_ERR_DROP_CONN: return quic_state_closed;
    case NGTCP2_ERR_IDLE_CLOSE:
    case NGTCP2_ERR_HANDSHAKE_TIMEOUT: return quic_state_timed_out;
    case NGTCP2_ERR_RETRY: return quic_state_needs_retry;
    case NGTCP2_ERR_CRYPTO: fail_with_alert(connection, ngtcp2_conn_get_tls_alert(connection->quic)); break;
    default: if (!connection->has_error) ngtcp2_ccerr_set_liberr(&connection->error, result, NULL, 0);
    }
    connection->has_error = true;
    return quic_state_failed;
}

// MARK: Callbacks

static void random_wanted(uint8_t *target, size_t count, const ngtcp2_rand_ctx *context) { quic_random(target, count); }

static int id_wanted(ngtcp2_conn *quic, ngtcp2_cid *id, uint8_t *token, size_t count, void *user) {
    quic_connection *connection = user;
    id->datalen = QUIC_ID_SIZE;
    return connection->events->id_wanted(connection->owner, id->data, token) ? 0 : NGTCP2_ERR_CALLBACK_FAILURE;
}

static int id_retired(ngtcp2_conn *quic, const ngtcp2_cid *id, void *user) {
    quic_connection *connection = user;
    connection->events->id_retired(connection->owner, (quic_bytes){id->data, id->datalen});
    return 0;
}

static int tls_came(
    ngtcp2_conn *quic, ngtcp2_encryption_level level, uint64_t offset, const uint8_t *data, size_t count, void *user) {
    quic_connection *connection = user;
    // A client has no message of TLS to send after its handshake (RFC 9001 sections 4.4 and 6).
    if (connection->http) return fail_with_alert(connection, GNUTLS_A_UNEXPECTED_MESSAGE);
    return ngtcp2_crypto_recv_crypto_data_cb(quic, level, offset, data, count, user);
}

static int handshake_ended(ngtcp2_conn *quic, void *user) {
    quic_connection *connection = user;
    gnutls_datum_t agreed;
    if (gnutls_alpn_get_selected_protocol(connection->tls, &agreed) != 0) {
        return fail_with_alert(connection, GNUTLS_A_NO_APPLICATION_PROTOCOL);
    }
    if (!quic_begin_http(connection)) {
        quic_set_error(connection, NGHTTP3_H3_STREAM_CREATION_ERROR);
        return NGTCP2_ERR_CALLBACK_FAILURE;
    }
    if (!connection->events->handshake_ended(connection->owner)) return fail_with_alert(connection, GNUTLS_A_ACCESS_DENIED);
    quic_path_allow_retired_id(connection);
    // Without a ticket the client makes a full handshake next time.
    gnutls_session_ticket_send(connection->tls, 1, 0);
    return 0;
}

static ngtcp2_callbacks all_callbacks(void) {
    ngtcp2_callbacks callbacks = {
        .recv_client_initial = ngtcp2_crypto_recv_client_initial_cb,
        .encrypt = ngtcp2_crypto_encrypt_cb,
        .decrypt = ngtcp2_crypto_decrypt_cb,
        .hp_mask = ngtcp2_crypto_hp_mask_cb,
        .update_key = ngtcp2_crypto_update_key_cb,
        .delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb,
        .delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb,
        .get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb,
        .version_negotiation = ngtcp2_crypto_version_negotiation_cb,
        .recv_crypto_data = tls_came,
        .handshake_completed = handshake_ended,
        .rand = random_wanted,
        .get_new_connection_id = id_wanted,
        .remove_connection_id = id_retired,
        .path_validation = quic_path_validation_ended,
    };
    quic_add_stream_callbacks(&callbacks);
    return callbacks;
}

// MARK: Life

static ngtcp2_settings own_settings(const quic_settings *wanted, const quic_opening *opening, uint64_t now) {
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    // Keep qlog off: with it, a client can overflow a stack buffer of ngtcp2 1.11 (CVE-2026-40170).
    settings.initial_ts = now;
    settings.max_tx_udp_payload_size = QUIC_PACKET_MAX;
    settings.handshake_timeout = wanted->handshake_timeout;
    // The default, CUBIC, treats every lost packet as congestion, which makes downloads slow on lossy paths.
    settings.cc_algo = NGTCP2_CC_ALGO_BBR;
    // The library takes any token that it is given for the proof of an address.
    if (opening->proof == quic_proof_none) return settings;
    settings.token = opening->token.start;
    settings.tokenlen = opening->token.count;
    settings.token_type = opening->proof == quic_proof_retry ? NGTCP2_TOKEN_TYPE_RETRY : NGTCP2_TOKEN_TYPE_NEW_TOKEN;
    return settings;
}

static ngtcp2_transport_params told_settings(const quic_settings *wanted, const quic_opening *opening) {
    ngtcp2_transport_params told;
    ngtcp2_transport_params_default(&told);
    told.initial_max_streams_bidi = wanted->streams;
    told.initial_max_streams_uni = ONE_WAY_STREAMS;
    told.initial_max_stream_data_bidi_remote = told.initial_max_stream_data_uni = wanted->stream_window;
    told.initial_max_data = wanted->connection_window;
    told.max_idle_timeout = wanted->idle_timeout;
    told.active_connection_id_limit = 7;
    told.stateless_reset_token_present = 1;
    told.original_dcid = id_of(opening->destination_id);
    told.original_dcid_present = 1;
    if (opening->proof == quic_proof_retry) {
        told.retry_scid = told.original_dcid;
        told.retry_scid_present = 1;
        told.original_dcid = id_of((quic_bytes){opening->first_id, opening->first_id_count});
    }
    return told;
}

quic_connection *quic_connection_make(
    void *owner, const quic_settings *wanted, const quic_opening *opening, quic_bytes client, unsigned long long now) {
    quic_connection *connection = malloc(sizeof *connection);
    if (!connection) return NULL;
    *connection = (quic_connection){
        .events = wanted->events,
        .owner = owner,
        .streams = wanted->streams,
        .section_size = wanted->section_size,
        .unsent_fin_stream = -1,
    };
    const ngtcp2_callbacks callbacks = all_callbacks();
    const ngtcp2_settings settings = own_settings(wanted, opening, now);
    ngtcp2_path_storage source;
    quic_path_make(connection, &source, client, 0);
    ngtcp2_transport_params told = told_settings(wanted, opening);
    ngtcp2_cid own, theirs = id_of(opening->source_id);
    if (id_wanted(NULL, &own, told.stateless_reset_token, QUIC_ID_SIZE, connection) != 0
        || ngtcp2_conn_server_new(
               &connection->quic, &theirs, &own, &source.path, NGTCP2_PROTO_VER_V1, &callbacks, &settings, &told, NULL, connection)
            != 0) {
        free(connection);
        return NULL;
    }
    if (quic_begin_tls(connection, wanted)) return connection;
    quic_connection_free(connection);
    return NULL;
}

void quic_connection_free(quic_connection *connection) {
    if (connection->http) nghttp3_conn_del(connection->http);
    ngtcp2_conn_del(connection->quic);
    if (connection->tls) gnutls_deinit(connection->tls);
    free(connection);
}

// MARK: Input

quic_state quic_read(
    quic_connection *connection, quic_bytes datagram, quic_bytes client, unsigned char congestion, unsigned long long now) {
    const ngtcp2_pkt_info info = {.ecn = congestion};
    int result = quic_path_read(connection, datagram, client, &info, now);
    if (connection->http && connection->tls) {
        // The session has given all its keys, and would only take memory.
        ngtcp2_conn_set_tls_native_handle(connection->quic, NULL);
        gnutls_deinit(connection->tls);
        connection->tls = NULL;
    }
    return state_after(connection, result);
}

unsigned long long quic_next_time(quic_connection *connection) { return ngtcp2_conn_get_expiry(connection->quic); }

quic_state quic_wake(quic_connection *connection, unsigned long long now) {
    return state_after(connection, ngtcp2_conn_handle_expiry(connection->quic, now));
}

void quic_keep_alive(quic_connection *connection, unsigned long long interval) {
    ngtcp2_conn_set_keep_alive_timeout(connection->quic, interval == 0 ? UINT64_MAX : interval);
}

unsigned long long quic_round_trip_time(quic_connection *connection) {
    ngtcp2_conn_info info;
    ngtcp2_conn_get_conn_info(connection->quic, &info);
    return info.smoothed_rtt;
}

// MARK: Output

static long addressed(long count, const ngtcp2_path *path, const ngtcp2_pkt_info *info, quic_destination *destination) {
    if (count <= 0) return count;
    quic_path_destination(path, destination);
    destination->congestion = (unsigned char)info->ecn;
    return count;
}

long quic_write(quic_connection *connection, void *target, quic_destination *destination, unsigned long long now) {
    ngtcp2_path_storage way;
    ngtcp2_path_storage_zero(&way);
    ngtcp2_pkt_info info = {0};
    const size_t limit = quic_mtu_packet_limit(connection, now);
    // A packet takes data of one stream after the other, until it is full or none has any.
    while (true) {
        int64_t stream = connection->unsent_fin_stream;
        int is_last = stream >= 0;
        nghttp3_vec pieces[16];
        nghttp3_ssize piece_count = 0;
        if (stream < 0 && connection->http && ngtcp2_conn_get_max_data_left(connection->quic) > 0) {
            piece_count = nghttp3_conn_writev_stream(connection->http, &stream, &is_last, pieces, 16);
        }
        if (piece_count < 0) {
            quic_set_error(connection, nghttp3_err_infer_quic_app_error_code((int)piece_count));
            return -1;
        }
        const uint32_t flags = NGTCP2_WRITE_STREAM_FLAG_MORE | (is_last ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0);
        ngtcp2_ssize taken = -1;
        ngtcp2_ssize count = ngtcp2_conn_writev_stream(
            connection->quic, &way.path, &info, target, limit, &taken, flags, stream, (const ngtcp2_vec *)pieces,
            (size_t)piece_count, now);
        // nghttp3 1.8 forgets a FIN without data if the preceding data is acknowledged before the FIN can be sent.
        connection->unsent_fin_stream = is_last && piece_count == 0 && taken < 0 && count >= 0 ? stream : -1;
        if (taken >= 0 && nghttp3_conn_add_write_offset(connection->http, stream, (size_t)taken) != 0) return -1;
        if (count > 0 && !quic_path_is_usable(connection)) continue;
        if (count >= 0) {
            connection->unpaced_bytes += (size_t)count;
            quic_mtu_packet_sent(connection, (size_t)count, now);
            return addressed(count, &way.path, &info, destination);
        }
        if (count == NGTCP2_ERR_STREAM_DATA_BLOCKED) {
            nghttp3_conn_block_stream(connection->http, stream);
        } else if (count == NGTCP2_ERR_STREAM_SHUT_WR && ngtcp2_is_bidi_stream(stream)) {
            nghttp3_conn_shutdown_stream_write(connection->http, stream);
        } else if (count != NGTCP2_ERR_WRITE_MORE) {
            // Only the streams that HTTP/3 itself needs go one way.
            if (count == NGTCP2_ERR_STREAM_SHUT_WR) quic_set_error(connection, NGHTTP3_H3_CLOSED_CRITICAL_STREAM);
            state_after(connection, (int)count);
            return -1;
        }
    }
}

unsigned long quic_burst_size(quic_connection *connection) { return ngtcp2_conn_get_send_quantum(connection->quic); }

void quic_wrote(quic_connection *connection, unsigned long long now) {
    // Less than one full packet is not worth a timer. ngtcp2 adds these bytes to the next burst.
    if (connection->unpaced_bytes < NGTCP2_MAX_UDP_PAYLOAD_SIZE) return;
    connection->unpaced_bytes = 0;
    ngtcp2_conn_update_pkt_tx_time(connection->quic, now);
}

long quic_write_close(
    quic_connection *connection, unsigned long long code, void *target, quic_destination *destination, unsigned long long now) {
    ngtcp2_path_storage way;
    ngtcp2_path_storage_zero(&way);
    ngtcp2_pkt_info info = {0};
    quic_set_error(connection, code);
    ngtcp2_ssize count =
        ngtcp2_conn_write_connection_close(connection->quic, &way.path, &info, target, QUIC_PACKET_MAX, &connection->error, now);
    return addressed(count, &way.path, &info, destination);
}

void quic_send_token(quic_connection *connection, quic_bytes secret, unsigned long long date) {
    const quic_bytes client = quic_client_address(connection);
    uint8_t token[NGTCP2_CRYPTO_MAX_REGULAR_TOKENLEN];
    ngtcp2_ssize count = ngtcp2_crypto_generate_regular_token(token, secret.start, secret.count, client.start, client.count, date);
    if (count > 0) ngtcp2_conn_submit_new_token(connection->quic, token, (size_t)count);
}
