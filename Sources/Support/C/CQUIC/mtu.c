// Black hole detection (RFC 8899 section 4.3). ngtcp2 raises the packet size of a path, but never lowers it.
//
// ngtcp2 does not report which packets were lost, so the only evidence that large packets arrive is the acknowledgement of a STREAM
// frame that does not fit in a small one. A false alarm only makes packets a sixth smaller for a while.

#include "libraries.h"

/// The size that every QUIC path carries (RFC 9000 section 14).
#define BASE_PACKET_SIZE 1200
#define MIN_UNCONFIRMED_PACKETS 3
#define MIN_FALLBACK_DURATION (10 * NGTCP2_SECONDS)
#define MAX_FALLBACK_DURATION (640 * NGTCP2_SECONDS)

size_t quic_mtu_packet_limit(quic_connection *connection, uint64_t now) {
    mtu_monitor *mtu = &connection->mtu;
    // The second retransmission follows after three probe timeouts, and should already be small.
    if (mtu->unconfirmed_count >= MIN_UNCONFIRMED_PACKETS
        && now - mtu->unconfirmed_since > ngtcp2_conn_get_pto(connection->quic) * 5 / 2) {
        if (mtu->fallback_duration < MAX_FALLBACK_DURATION) {
            mtu->fallback_duration = mtu->fallback_duration == 0 ? MIN_FALLBACK_DURATION : 4 * mtu->fallback_duration;
        }
        mtu->fallback_end = now + mtu->fallback_duration;
        mtu->unconfirmed_count = 0;
    }
    return now < mtu->fallback_end ? BASE_PACKET_SIZE : QUIC_PACKET_MAX;
}

void quic_mtu_packet_sent(quic_connection *connection, size_t size, uint64_t now) {
    // A packet above the path's current size is a probe, whose loss is expected.
    if (size <= BASE_PACKET_SIZE || size > ngtcp2_conn_get_path_max_tx_udp_payload_size(connection->quic)) return;
    if (connection->mtu.unconfirmed_count++ == 0) connection->mtu.unconfirmed_since = now;
}

void quic_mtu_data_acknowledged(quic_connection *connection, uint64_t count) {
    if (count > BASE_PACKET_SIZE) connection->mtu.unconfirmed_count = 0;
}
