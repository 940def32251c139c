#pragma once

// The server's end of HTTP/3, made of ngtcp2, nghttp3 and GnuTLS.
//
// This module joins the three libraries, and hides what differs between their releases in Debian 12 and 13. It decides nothing, and
// has no socket and no clock. Times are nanoseconds, and must never go back for one connection.
//
// Nothing is included here: where two modules read one header of the system, Swift counts its members as part of the first one.

/// Bytes of the connection IDs that a server issues, and of the longest that a client may choose.
#define QUIC_ID_SIZE 20
/// Bytes of the token that proves a stateless reset.
#define QUIC_RESET_TOKEN_SIZE 16
/// Bytes of the longest datagram that is sent.
#define QUIC_PACKET_MAX 1452
/// Bytes of room for a struct sockaddr_in or sockaddr_in6.
#define QUIC_ADDRESS_SIZE 32

typedef struct {
    const void *start;
    unsigned long count;
} quic_bytes;

// MARK: Certificates

/// A certificate with its chain and its key.
typedef struct quic_identity quic_identity;

/// Reads certificates and a key in DER; NULL when they cannot be used.
quic_identity *quic_identity_make(const quic_bytes *chain, unsigned long count, quic_bytes key);
void quic_identity_free(quic_identity *identity);

// MARK: Packets without a connection

/// How a client has shown that it receives at its address.
typedef enum __attribute__((enum_extensibility(closed))) {
    quic_proof_none,
    /// By the token of a Retry packet.
    quic_proof_retry,
    /// By a token of an earlier connection.
    quic_proof_earlier,
    /// It has the token of a Retry packet, which is wrong or too old.
    quic_proof_wrong,
} quic_proof;

/// What the header of a client's Initial packet says; it points into the packet.
typedef struct {
    quic_bytes source_id;
    quic_bytes destination_id;
    quic_bytes token;
    quic_proof proof;
    /// The destination of the client's first packet, where a Retry packet came in between.
    unsigned char first_id[QUIC_ID_SIZE];
    unsigned long first_id_count;
} quic_opening;

/// Whether a datagram can begin a connection.
_Bool quic_opening_read(quic_opening *opening, quic_bytes datagram);
/// Checks its token with one secret, and sets `proof`; `date` counts from 1970.
void quic_opening_check(quic_opening *opening, quic_bytes secret, quic_bytes client, unsigned long long date);

// These write a packet to `target`, which has room for QUIC_PACKET_MAX bytes, and return its length; not above 0 for none.

long quic_write_retry(
    void *target, const quic_opening *opening, quic_bytes new_id, quic_bytes secret, quic_bytes client, unsigned long long date);
/// Refuses a connection, with the error for a wrong token where that is the reason.
long quic_write_refusal(void *target, const quic_opening *opening);
/// Tells the sender of a packet with these IDs that there is only version 1.
long quic_write_versions(void *target, quic_bytes source_id, quic_bytes destination_id);
/// A stateless reset of so many bytes, 21 to 64.
long quic_write_reset(void *target, unsigned long count, quic_bytes id, quic_bytes secret);

_Bool quic_make_reset_token(unsigned char *token, quic_bytes id, quic_bytes secret);
/// Fills memory with bytes that nobody can predict.
void quic_random(void *target, unsigned long count);

// MARK: Connections

typedef struct quic_connection quic_connection;

/// What follows a piece of an answer's body.
typedef enum __attribute__((enum_extensibility(closed))) {
    /// More; without a piece the library asks again after quic_resume.
    quic_body_goes_on,
    quic_body_ends,
    quic_body_ends_with_trailers,
} quic_body;

/// What a connection tells its owner. Those that return false or NULL end the connection, unless they say otherwise.
typedef struct {
    /// Fills in a new ID of QUIC_ID_SIZE bytes and its reset token.
    _Bool (*id_wanted)(void *owner, unsigned char *id, unsigned char *token);
    void (*id_retired)(void *owner, quic_bytes id);
    /// The result has to live until the handshake is over.
    const quic_identity *(*identity_wanted)(void *owner);
    _Bool (*handshake_ended)(void *owner);
    /// Returns the stream's owner, which the events below get; NULL refuses this request alone.
    void *(*request_began)(void *owner, long long stream);
    /// The client has reset a stream before any request began on it.
    _Bool (*unused_stream_reset)(void *owner);

    void (*trailers_began)(void *stream);
    _Bool (*field_came)(void *stream, quic_bytes name, quic_bytes value, _Bool is_secret);
    void (*section_ended)(void *stream, _Bool ends_stream);
    void (*data_came)(void *stream, quic_bytes data);
    void (*request_ended)(void *stream);
    /// No more of the request comes: the client has reset it, or the library has found it malformed.
    void (*request_broke)(void *stream, _Bool is_malformed);
    /// The piece has to stay where it is until it is acknowledged, or the stream is closed.
    quic_body (*body_wanted)(void *stream, quic_bytes *piece);
    void (*body_acknowledged)(void *stream, unsigned long count);
    /// The last event of a stream; it does not come for streams that are open when the connection is freed.
    void (*stream_closed)(void *stream);
} quic_events;

typedef struct {
    /// Has to outlive the connection.
    const quic_events *events;
    /// The 64 bytes from which the keys of session tickets are made.
    quic_bytes ticket_key;
    _Bool asks_for_certificate;
    unsigned long long handshake_timeout;
    unsigned long long idle_timeout;
    unsigned long long streams;
    unsigned long long stream_window;
    unsigned long long connection_window;
    unsigned long long section_size;
} quic_settings;

typedef enum __attribute__((enum_extensibility(closed))) {
    quic_state_open,
    /// It cannot go on, and the client is to be told by quic_write_close.
    quic_state_failed,
    /// The client has closed it, or its packet was not for it.
    quic_state_closed,
    quic_state_timed_out,
    /// The client has to prove its address, since its first packet is not the beginning of a handshake.
    quic_state_needs_retry,
} quic_state;

/// NULL when memory has run out, or no ID was given.
quic_connection *quic_connection_make(
    void *owner, const quic_settings *settings, const quic_opening *opening, quic_bytes client, unsigned long long now);
void quic_connection_free(quic_connection *connection);

/// `congestion` is the ECN field of the datagram's IP header.
quic_state quic_read(
    quic_connection *connection, quic_bytes datagram, quic_bytes client, unsigned char congestion, unsigned long long now);
/// When quic_wake is due; the largest number for never.
unsigned long long quic_next_time(quic_connection *connection);
quic_state quic_wake(quic_connection *connection, unsigned long long now);

/// Where a written packet goes.
typedef struct {
    _Alignas(8) unsigned char address[QUIC_ADDRESS_SIZE];
    unsigned int address_count;
    unsigned char congestion;
} quic_destination;

/// Writes the next packet and returns its length: 0 when there is none for now, less when the connection has failed.
long quic_write(quic_connection *connection, void *target, quic_destination *destination, unsigned long long now);
/// Bytes that may be sent in one go; quic_wrote has to follow each go.
unsigned long quic_burst_size(quic_connection *connection);
void quic_wrote(quic_connection *connection, unsigned long long now);
/// Writes the last packet, with the first error that there was, or else with this code of HTTP/3.
long quic_write_close(
    quic_connection *connection, unsigned long long code, void *target, quic_destination *destination, unsigned long long now);
/// Sets the code of HTTP/3 that the connection is closed with, unless it has an error already.
void quic_set_error(quic_connection *connection, unsigned long long code);

/// Sends a packet whenever the connection was silent for so long, so that it does not time out; 0 for never.
void quic_keep_alive(quic_connection *connection, unsigned long long interval);
/// The smoothed round-trip time.
unsigned long long quic_round_trip_time(quic_connection *connection);
/// The address that the client has now.
quic_bytes quic_client_address(quic_connection *connection);
/// Whether the client has moved, and has yet to prove that it receives packets at its new address.
_Bool quic_is_validating_path(const quic_connection *connection);
/// Gives the client a token by which its next connection proves its address.
void quic_send_token(quic_connection *connection, quic_bytes secret, unsigned long long date);

// Only during the handshake, up to and including `handshake_ended`.

/// Copies the name that the client asks for, and returns its length; 0 for none.
unsigned long quic_server_name(quic_connection *connection, char *target, unsigned long room);
/// A certificate of the client's chain in DER; empty behind the last one.
quic_bytes quic_client_certificate(quic_connection *connection, unsigned int index);

// Only after the handshake. `fields` has the layout of nghttp2_nv, and is copied.

void quic_submit_interim(quic_connection *connection, long long stream, const void *fields, unsigned long count);
void quic_submit_response(quic_connection *connection, long long stream, const void *fields, unsigned long count, _Bool has_body);
void quic_submit_trailers(quic_connection *connection, long long stream, const void *fields, unsigned long count);
/// The urgency of a stream, from 0 (highest) to 7 (RFC 9218 section 4.1).
unsigned char quic_urgency(quic_connection *connection, long long stream);
/// Overrides the client's priority. The stream takes turns with the other streams of this urgency.
void quic_set_urgency(quic_connection *connection, long long stream, unsigned char urgency);
void quic_resume(quic_connection *connection, long long stream);
/// Lets the client send so many more bytes on a stream.
void quic_grant(quic_connection *connection, long long stream, unsigned long count);
/// Asks the client to send no more on a stream; the answer goes on.
void quic_stop_reading(quic_connection *connection, long long stream, unsigned long long code);
void quic_reset(quic_connection *connection, long long stream, unsigned long long code);
/// Sends GOAWAY: for the first one, requests that are on their way are still served.
void quic_say_goodbye(quic_connection *connection, _Bool is_final);
