#pragma once
#if !__has_include(<ngtcp2/ngtcp2_crypto_gnutls.h>) || !__has_include(<nghttp3/nghttp3.h>)
#error "ngtcp2 or nghttp3 is missing: apt-get install libngtcp2-dev libngtcp2-crypto-gnutls-dev libnghttp3-dev"
#endif

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <netinet/in.h>
#include <nghttp3/nghttp3.h>
#include <ngtcp2/ngtcp2.h>
#include <ngtcp2/ngtcp2_crypto.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "CQUIC.h"

// A client can abort the process through assertions of older versions.
#if NGTCP2_VERSION_NUM < 0x010b00 || NGHTTP3_VERSION_NUM < 0x010800
#error "ngtcp2 1.11 and nghttp3 1.8 or later are required: on Debian 12, Integration/test.sh installs them from bookworm-backports"
#endif

/// Streams that go one way and that a client may open in all: HTTP/3 needs three, and clients open others to see that they are ignored.
#define ONE_WAY_STREAMS 8

/// What has come of the number that such a stream begins with; that of the control stream is 0.
typedef struct {
    uint8_t count, size;
    bool is_other;
} stream_type;

/// The frame of the control stream that is being received.
typedef struct {
    uint8_t bytes[64];
    size_t count;
    /// Bytes that are to come of a frame that is too long to be gathered.
    uint64_t rest;
    bool is_skipped;
} control_frame;

/// Detects that a path no longer carries packets above QUIC's minimum size.
typedef struct {
    /// The large packets sent since one was last acknowledged, and the time of the first.
    uint64_t unconfirmed_count, unconfirmed_since;
    /// The end and the length of the latest period in which packets have the minimum size.
    uint64_t fallback_end, fallback_duration;
} mtu_monitor;

/// The state of a client's address changes; see paths.c.
typedef struct {
    /// Storage for the result of quic_client_address.
    quic_destination client;
    /// The client's connection ID on the last validated path.
    ngtcp2_cid fallback_id;
    uint16_t next_mask, local_port;
    bool is_validating, is_fallback_id_retired;
} migration_state;

struct quic_connection {
    /// First, so that the pointer that GnuTLS keeps for ngtcp2 is also one to the connection.
    ngtcp2_crypto_conn_ref reference;
    ngtcp2_conn *quic;
    /// NULL after the handshake.
    gnutls_session_t tls;
    /// NULL before that.
    nghttp3_conn *http;
    const quic_events *events;
    void *owner;
    uint64_t streams, section_size;
    stream_type stream_types[ONE_WAY_STREAMS];
    control_frame control;
    /// The stream whose FIN, without data, ngtcp2 has not accepted yet, or -1.
    int64_t unsent_fin_stream;
    /// The owner of the request stream that nghttp3 is parsing, or NULL.
    void *parsed_request;
    mtu_monitor mtu;
    /// The request streams that the client has opened, that have closed, and for which it has been granted a replacement.
    uint64_t opened_streams, closed_streams, replaced_streams;
    /// The bytes sent since the pacing timer was last set.
    size_t unpaced_bytes;
    ngtcp2_ccerr error;
    bool has_error;
    migration_state migration;
};

static inline ngtcp2_cid id_of(quic_bytes bytes) {
    ngtcp2_cid id;
    ngtcp2_cid_init(&id, bytes.start, bytes.count);
    return id;
}

/// Builds the path for a client address.
void quic_path_make(const quic_connection *connection, ngtcp2_path_storage *target, quic_bytes client, uint16_t mask);
/// Copies the real client address of a path.
void quic_path_destination(const ngtcp2_path *path, quic_destination *destination);
/// Passes a datagram to ngtcp2 on the path of its sender, and returns ngtcp2's result.
int quic_path_read(quic_connection *connection, quic_bytes datagram, quic_bytes client, const ngtcp2_pkt_info *info, uint64_t now);
int quic_path_validation_ended(
    ngtcp2_conn *quic, uint32_t flags, const ngtcp2_path *path, const ngtcp2_path *fallback, ngtcp2_path_validation_result result,
    void *user);
/// False while packets have a retired connection ID and must be dropped. The client's next packet replaces that ID.
bool quic_path_is_usable(const quic_connection *connection);
/// Keeps ngtcp2 from counting a retired connection ID against the client. Call it once, after the handshake.
void quic_path_allow_retired_id(quic_connection *connection);

/// Returns the size limit for the next packet.
size_t quic_mtu_packet_limit(quic_connection *connection, uint64_t now);
void quic_mtu_packet_sent(quic_connection *connection, size_t size, uint64_t now);
/// Records the acknowledgement of a STREAM frame with `count` bytes.
void quic_mtu_data_acknowledged(quic_connection *connection, uint64_t count);
/// Gives a connection its TLS session.
bool quic_begin_tls(quic_connection *connection, const quic_settings *settings);
/// Opens HTTP/3 on a connection whose handshake is done.
bool quic_begin_http(quic_connection *connection);
/// Sets those of ngtcp2's callbacks that are about streams.
void quic_add_stream_callbacks(ngtcp2_callbacks *callbacks);
/// Gives nghttp3 bytes of a client's stream that is no request; returns its error, which is below 0.
int quic_read_one_way_stream(quic_connection *connection, int64_t stream, const uint8_t *data, size_t count, bool is_last);
