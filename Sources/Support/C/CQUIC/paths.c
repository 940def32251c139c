// Maps client addresses to ngtcp2's paths, and works around three defects of ngtcp2 1.11 in connection migration:
//
// - It stops the loss detection timer at the amplification limit of a new path, and does not restart it (RFC 9002 appendix A.6).
// - It ignores a client's return to the previous address while it is probing that address.
// - If a migration interrupts the validation of a NAT rebinding, it retires the connection ID of the last validated path, but still
//   counts that ID, and uses it on returning to that path.
//
// Each visit to an address is presented as a new path: the client's port is XORed with a mask, which the path carries in
// `user_data`. The local address is a placeholder, since only the owner knows the real one. Changing it makes ngtcp2 take a new ID.

#include "libraries.h"

/// An odd number, so that masks repeat only after 65,536 migrations.
#define PORT_MASK_STEP 40503

/// An internal function of ngtcp2, which its static library exports.
void ngtcp2_conn_set_loss_detection_timer(ngtcp2_conn *quic, ngtcp2_tstamp now);

/// The port has the same offset in IPv4 and IPv6 addresses.
static void mask_port(void *address, uint16_t mask) { ((struct sockaddr_in *)address)->sin_port ^= mask; }

static uint16_t mask_of(const ngtcp2_path *path) { return (uint16_t)(uintptr_t)path->user_data; }

void quic_path_make(const quic_connection *connection, ngtcp2_path_storage *target, quic_bytes client, uint16_t mask) {
    const struct sockaddr_in local = {.sin_family = AF_INET, .sin_port = connection->migration.local_port};
    ngtcp2_path_storage_init(
        target, (const struct sockaddr *)&local, sizeof local, client.start, (socklen_t)client.count, (void *)(uintptr_t)mask);
    mask_port(target->path.remote.addr, mask);
}

void quic_path_destination(const ngtcp2_path *path, quic_destination *destination) {
    memcpy(destination->address, path->remote.addr, path->remote.addrlen);
    destination->address_count = path->remote.addrlen;
    mask_port(destination->address, mask_of(path));
}

quic_bytes quic_client_address(quic_connection *connection) {
    quic_destination *client = &connection->migration.client;
    quic_path_destination(ngtcp2_conn_get_path(connection->quic), client);
    return (quic_bytes){client->address, client->address_count};
}

bool quic_is_validating_path(const quic_connection *connection) { return connection->migration.is_validating; }

int quic_path_read(quic_connection *connection, quic_bytes datagram, quic_bytes client, const ngtcp2_pkt_info *info, uint64_t now) {
    ngtcp2_conn *quic = connection->quic;
    migration_state *migration = &connection->migration;
    if (migration->is_validating) ngtcp2_conn_set_loss_detection_timer(quic, now);
    const ngtcp2_path *current = ngtcp2_conn_get_path(quic);
    ngtcp2_path_storage source;
    quic_path_make(connection, &source, client, mask_of(current));
    if (ngtcp2_path_eq(&source.path, current)) return ngtcp2_conn_read_pkt(quic, &source.path, info, datagram.start, datagram.count, now);

    // A masked port can equal that of the current path by chance.
    for (;; migration->next_mask += PORT_MASK_STEP) {
        quic_path_make(connection, &source, client, migration->next_mask);
        if (!ngtcp2_path_eq(&source.path, current)) break;
    }
    const ngtcp2_cid previous_id = *ngtcp2_conn_get_dcid(quic);
    const int result = ngtcp2_conn_read_pkt(quic, &source.path, info, datagram.start, datagram.count, now);
    if (!ngtcp2_path_eq(&source.path, ngtcp2_conn_get_path(quic))) return result;

    migration->next_mask += PORT_MASK_STEP;
    if (!migration->is_validating) {
        migration->fallback_id = previous_id;
    } else if (ngtcp2_cid_eq(&previous_id, &migration->fallback_id) && !ngtcp2_cid_eq(&previous_id, ngtcp2_conn_get_dcid(quic))) {
        migration->is_fallback_id_retired = true;
    }
    migration->is_validating = true;
    return result;
}

int quic_path_validation_ended(
    ngtcp2_conn *quic, uint32_t flags, const ngtcp2_path *path, const ngtcp2_path *fallback, ngtcp2_path_validation_result result,
    void *user) {
    migration_state *migration = &((quic_connection *)user)->migration;
    if (result == NGTCP2_PATH_VALIDATION_RESULT_ABORTED) return 0;
    migration->is_validating = false;
    if (result == NGTCP2_PATH_VALIDATION_RESULT_SUCCESS) migration->is_fallback_id_retired = false;
    if (migration->is_fallback_id_retired) migration->local_port++;
    return 0;
}

bool quic_path_is_usable(const quic_connection *connection) {
    return connection->migration.is_validating || !connection->migration.is_fallback_id_retired;
}

void quic_path_allow_retired_id(quic_connection *connection) {
    // The client has already received the real limit, and ngtcp2 discards IDs that do not fit in its table.
    ((ngtcp2_transport_params *)ngtcp2_conn_get_local_transport_params(connection->quic))->active_connection_id_limit++;
}
