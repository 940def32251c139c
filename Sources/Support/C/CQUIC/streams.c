// Passes the events of streams from ngtcp2 to nghttp3, and from there to the connection's owner.

#include <stddef.h>

#include "libraries.h"

_Static_assert(
    sizeof(nghttp3_nv) == 5 * sizeof(void *) && offsetof(nghttp3_nv, namelen) == 2 * sizeof(void *)
        && NGHTTP3_NV_FLAG_NEVER_INDEX == 1,
    "fields are passed in the layout of nghttp2_nv");

/// The result for a callback of ngtcp2, after one of nghttp3.
static int checked(quic_connection *connection, long result) {
    if (result >= 0) return 0;
    quic_set_error(connection, nghttp3_err_infer_quic_app_error_code((int)result));
    return NGTCP2_ERR_CALLBACK_FAILURE;
}

/// Fails the request that is being parsed, and keeps the connection open (RFC 9114 section 4.1.2).
static int reject_request(quic_connection *connection, int64_t stream, uint64_t code) {
    quic_reset(connection, stream, code);
    if (connection->parsed_request) {
        connection->events->request_broke(connection->parsed_request, true);
    } else if (!connection->events->unused_stream_reset(connection->owner)) {
        return NGTCP2_ERR_CALLBACK_FAILURE;
    }
    return checked(connection, nghttp3_conn_shutdown_stream_read(connection->http, stream));
}

/// Allows the client one new stream for each closed one.
static void replace_closed_streams(quic_connection *connection) {
    ngtcp2_conn_extend_max_streams_bidi(connection->quic, connection->closed_streams - connection->replaced_streams);
    connection->replaced_streams = connection->closed_streams;
}

/// Sends MAX_STREAMS if the client has used an eighth of its limit. Otherwise the frame waits for the next response, to save a packet.
static void replace_closed_streams_if_needed(quic_connection *connection) {
    if (connection->opened_streams > connection->replaced_streams + connection->streams / 8) replace_closed_streams(connection);
}

// MARK: From ngtcp2

static int quic_stream_opened(ngtcp2_conn *quic, int64_t stream, void *user) {
    quic_connection *connection = user;
    if (!ngtcp2_is_bidi_stream(stream)) return 0;
    // A stream also opens all streams with lower IDs.
    const uint64_t count = (uint64_t)stream / 4 + 1;
    if (count > connection->opened_streams) connection->opened_streams = count;
    replace_closed_streams_if_needed(connection);
    return 0;
}

static int bytes_came(
    ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t offset, const uint8_t *data, size_t count, void *user,
    void *owner) {
    quic_connection *connection = user;
    if (!connection->http) return NGTCP2_ERR_CALLBACK_FAILURE;
    const int is_last = (flags & NGTCP2_STREAM_DATA_FLAG_FIN) != 0;
    // Only stream windows apply back-pressure, so that a slow backend does not stall other streams.
    ngtcp2_conn_extend_max_offset(quic, count);
    if (!ngtcp2_is_bidi_stream(stream)) {
        quic_grant(connection, stream, count);
        return checked(connection, quic_read_one_way_stream(connection, stream, data, count, is_last));
    }
    connection->parsed_request = owner;
    // The result counts all but the bytes of bodies.
    nghttp3_ssize used = nghttp3_conn_read_stream(connection->http, stream, data, count, is_last);
    if (used > 0) quic_grant(connection, stream, (size_t)used);
    if (used == NGHTTP3_ERR_MALFORMED_HTTP_MESSAGING || used == NGHTTP3_ERR_MALFORMED_HTTP_HEADER) {
        return reject_request(connection, stream, NGHTTP3_H3_MESSAGE_ERROR);
    }
    // The stream has ended before its headers, possibly after reserved frames. A forbidden frame causes the same error,
    // but leaves the parser inside that frame, where reading the end of the stream again gives a different error.
    if (used == NGHTTP3_ERR_H3_FRAME_UNEXPECTED && is_last
        && (count == 0 || nghttp3_conn_read_stream(connection->http, stream, NULL, 0, true) == used)) {
        return reject_request(connection, stream, NGHTTP3_H3_REQUEST_INCOMPLETE);
    }
    return checked(connection, used);
}

static int bytes_acknowledged(ngtcp2_conn *quic, int64_t stream, uint64_t offset, uint64_t count, void *user, void *owner) {
    quic_connection *connection = user;
    quic_mtu_data_acknowledged(connection, count);
    return checked(connection, nghttp3_conn_add_ack_offset(connection->http, stream, count));
}

static int close_in_http(quic_connection *connection, int64_t stream, uint64_t code) {
    if (connection->unsent_fin_stream == stream) connection->unsent_fin_stream = -1;
    int result = connection->http ? nghttp3_conn_close_stream(connection->http, stream, code) : 0;
    return result == NGHTTP3_ERR_STREAM_NOT_FOUND ? 0 : checked(connection, result);
}

static int quic_stream_closed(ngtcp2_conn *quic, uint32_t flags, int64_t stream, uint64_t code, void *user, void *owner) {
    quic_connection *connection = user;
    if (ngtcp2_is_bidi_stream(stream)) connection->closed_streams++;
    replace_closed_streams_if_needed(connection);
    return close_in_http(connection, stream, code);
}

static int client_reset(ngtcp2_conn *quic, int64_t stream, uint64_t size, uint64_t code, void *user, void *owner) {
    quic_connection *connection = user;
    if (!connection->http || !ngtcp2_is_bidi_stream(stream)) return 0;
    if (owner) {
        connection->events->request_broke(owner, false);
        return checked(connection, nghttp3_conn_shutdown_stream_read(connection->http, stream));
    }
    ngtcp2_conn_shutdown_stream_write(quic, 0, stream, NGHTTP3_H3_REQUEST_REJECTED);
    if (!connection->events->unused_stream_reset(connection->owner)) return NGTCP2_ERR_CALLBACK_FAILURE;
    // ngtcp2 does not close a stream of which it has seen nothing but the reset.
    return close_in_http(connection, stream, code);
}

static int reading_stopped(ngtcp2_conn *quic, int64_t stream, uint64_t code, void *user, void *owner) {
    quic_connection *connection = user;
    return connection->http ? checked(connection, nghttp3_conn_shutdown_stream_read(connection->http, stream)) : 0;
}

static int window_grew(ngtcp2_conn *quic, int64_t stream, uint64_t size, void *user, void *owner) {
    quic_connection *connection = user;
    return connection->http ? checked(connection, nghttp3_conn_unblock_stream(connection->http, stream)) : 0;
}

static int streams_granted(ngtcp2_conn *quic, uint64_t count, void *user) {
    quic_connection *connection = user;
    if (connection->http) nghttp3_conn_set_max_client_streams_bidi(connection->http, count);
    return 0;
}

void quic_add_stream_callbacks(ngtcp2_callbacks *callbacks) {
    callbacks->recv_stream_data = bytes_came;
    callbacks->acked_stream_data_offset = bytes_acknowledged;
    callbacks->stream_open = quic_stream_opened;
    callbacks->stream_close = quic_stream_closed;
    callbacks->stream_reset = client_reset;
    callbacks->stream_stop_sending = reading_stopped;
    callbacks->extend_max_stream_data = window_grew;
    callbacks->extend_max_remote_streams_bidi = streams_granted;
}

// MARK: From nghttp3; `owner` is NULL for a request that was refused

static const quic_events *events_of(void *user) { return ((quic_connection *)user)->events; }

static int request_began(nghttp3_conn *http, int64_t stream, void *user, void *unset) {
    quic_connection *connection = user;
    void *owner = connection->events->request_began(connection->owner, stream);
    if (!owner) {
        quic_reset(connection, stream, NGHTTP3_H3_REQUEST_REJECTED);
        return connection->has_error ? NGHTTP3_ERR_CALLBACK_FAILURE : 0;
    }
    connection->parsed_request = owner;
    nghttp3_conn_set_stream_user_data(http, stream, owner);
    ngtcp2_conn_set_stream_user_data(connection->quic, stream, owner);
    return 0;
}

static int trailers_began(nghttp3_conn *http, int64_t stream, void *user, void *owner) {
    if (owner) events_of(user)->trailers_began(owner);
    return 0;
}

static quic_bytes bytes_of(nghttp3_rcbuf *buffer) {
    const nghttp3_vec bytes = nghttp3_rcbuf_get_buf(buffer);
    return (quic_bytes){bytes.base, bytes.len};
}

static int field_came(
    nghttp3_conn *http, int64_t stream, int32_t token, nghttp3_rcbuf *name, nghttp3_rcbuf *value, uint8_t flags, void *user,
    void *owner) {
    const bool is_secret = (flags & NGHTTP3_NV_FLAG_NEVER_INDEX) != 0;
    if (!owner || events_of(user)->field_came(owner, bytes_of(name), bytes_of(value), is_secret)) return 0;
    return NGHTTP3_ERR_CALLBACK_FAILURE;
}

static int section_ended(nghttp3_conn *http, int64_t stream, int is_last, void *user, void *owner) {
    if (owner) events_of(user)->section_ended(owner, is_last != 0);
    return 0;
}

static int data_came(nghttp3_conn *http, int64_t stream, const uint8_t *data, size_t count, void *user, void *owner) {
    quic_connection *connection = user;
    // The stream's own window grows when its owner has used the bytes.
    if (owner && count > 0) connection->events->data_came(owner, (quic_bytes){data, count});
    return 0;
}

static int bytes_used(nghttp3_conn *http, int64_t stream, size_t count, void *user, void *owner) {
    quic_grant(user, stream, count);
    return 0;
}

static int request_ended(nghttp3_conn *http, int64_t stream, void *user, void *owner) {
    if (owner) events_of(user)->request_ended(owner);
    return 0;
}

static int stop_wanted(nghttp3_conn *http, int64_t stream, uint64_t code, void *user, void *owner) {
    quic_stop_reading(user, stream, code);
    return 0;
}

static int reset_wanted(nghttp3_conn *http, int64_t stream, uint64_t code, void *user, void *owner) {
    quic_connection *connection = user;
    ngtcp2_conn_shutdown_stream_write(connection->quic, 0, stream, code);
    if (owner) connection->events->request_broke(owner, true);
    return 0;
}

static nghttp3_ssize body_wanted(
    nghttp3_conn *http, int64_t stream, nghttp3_vec *pieces, size_t room, uint32_t *flags, void *user, void *owner) {
    quic_bytes piece = {NULL, 0};
    const quic_body body = events_of(user)->body_wanted(owner, &piece);
    if (body == quic_body_goes_on && piece.count == 0) return NGHTTP3_ERR_WOULDBLOCK;
    if (body != quic_body_goes_on) *flags |= NGHTTP3_DATA_FLAG_EOF;
    if (body == quic_body_ends_with_trailers) *flags |= NGHTTP3_DATA_FLAG_NO_END_STREAM;
    pieces[0] = (nghttp3_vec){(uint8_t *)piece.start, piece.count};
    return piece.count > 0;
}

static int body_acknowledged(nghttp3_conn *http, int64_t stream, uint64_t count, void *user, void *owner) {
    if (owner) events_of(user)->body_acknowledged(owner, count);
    return 0;
}

static int http_stream_closed(nghttp3_conn *http, int64_t stream, uint64_t code, void *user, void *owner) {
    if (owner) events_of(user)->stream_closed(owner);
    return 0;
}

bool quic_begin_http(quic_connection *connection) {
    const nghttp3_callbacks callbacks = {
        .begin_headers = request_began,
        .recv_header = field_came,
        .end_headers = section_ended,
        .begin_trailers = trailers_began,
        .recv_trailer = field_came,
        .end_trailers = section_ended,
        .recv_data = data_came,
        .deferred_consume = bytes_used,
        .end_stream = request_ended,
        .stop_sending = stop_wanted,
        .reset_stream = reset_wanted,
        .acked_stream_data = body_acknowledged,
        .stream_close = http_stream_closed,
    };
    nghttp3_settings settings;
    nghttp3_settings_default(&settings);
    settings.max_field_section_size = connection->section_size;
    // Clients may refer to fields that they have sent before, but only once these have arrived: no request waits for the table.
    settings.qpack_max_dtable_capacity = 4096;
    settings.qpack_blocked_streams = 0;
    // Answers refer to none, since that would take memory for each one that a client does not acknowledge.
    settings.qpack_encoder_max_dtable_capacity = 0;
    if (nghttp3_conn_server_new(&connection->http, &callbacks, &settings, nghttp3_mem_default(), connection) != 0) return false;
    nghttp3_conn_set_max_client_streams_bidi(connection->http, connection->streams);
    int64_t control, encoder, decoder;
    if (ngtcp2_conn_open_uni_stream(connection->quic, &control, NULL) == 0
        && ngtcp2_conn_open_uni_stream(connection->quic, &encoder, NULL) == 0
        && ngtcp2_conn_open_uni_stream(connection->quic, &decoder, NULL) == 0
        && nghttp3_conn_bind_control_stream(connection->http, control) == 0
        && nghttp3_conn_bind_qpack_streams(connection->http, encoder, decoder) == 0) {
        return true;
    }
    nghttp3_conn_del(connection->http);
    connection->http = NULL;
    return false;
}

// MARK: Calls of the owner

/// A section that cannot be queued would leave its client waiting.
static void reset_unless_queued(quic_connection *connection, int64_t stream, int result) {
    if (result != 0) quic_reset(connection, stream, NGHTTP3_H3_INTERNAL_ERROR);
}

void quic_submit_interim(quic_connection *connection, long long stream, const void *fields, unsigned long count) {
    reset_unless_queued(connection, stream, nghttp3_conn_submit_info(connection->http, stream, fields, count));
}

void quic_submit_response(quic_connection *connection, long long stream, const void *fields, unsigned long count, bool has_body) {
    replace_closed_streams(connection);
    const nghttp3_data_reader reader = {body_wanted};
    int result = nghttp3_conn_submit_response(connection->http, stream, fields, count, has_body ? &reader : NULL);
    reset_unless_queued(connection, stream, result);
}

void quic_submit_trailers(quic_connection *connection, long long stream, const void *fields, unsigned long count) {
    // Called while a packet is half written, when ngtcp2 must not be used: without memory the stream waits for its timeout.
    nghttp3_conn_submit_trailers(connection->http, stream, fields, count);
}

unsigned char quic_urgency(quic_connection *connection, long long stream) {
    nghttp3_pri priority = {.urgency = NGHTTP3_DEFAULT_URGENCY};
    nghttp3_conn_get_stream_priority(connection->http, &priority, stream);
    return (unsigned char)priority.urgency;
}

void quic_set_urgency(quic_connection *connection, long long stream, unsigned char urgency) {
    const nghttp3_pri priority = {.urgency = urgency, .inc = 1};
    nghttp3_conn_set_server_stream_priority(connection->http, stream, &priority);
}

void quic_resume(quic_connection *connection, long long stream) { nghttp3_conn_resume_stream(connection->http, stream); }

void quic_grant(quic_connection *connection, long long stream, unsigned long count) {
    ngtcp2_conn_extend_max_stream_offset(connection->quic, stream, count);
}

void quic_stop_reading(quic_connection *connection, long long stream, unsigned long long code) {
    ngtcp2_conn_shutdown_stream_read(connection->quic, 0, stream, code);
}

void quic_reset(quic_connection *connection, long long stream, unsigned long long code) {
    ngtcp2_conn_shutdown_stream_read(connection->quic, 0, stream, code);
    ngtcp2_conn_shutdown_stream_write(connection->quic, 0, stream, code);
}

void quic_say_goodbye(quic_connection *connection, bool is_final) {
    if (is_final) {
        nghttp3_conn_shutdown(connection->http);
    } else {
        nghttp3_conn_submit_shutdown_notice(connection->http);
    }
}
