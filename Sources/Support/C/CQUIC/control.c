// Gives nghttp3 the short frames of a client's control stream whole: 1.8 aborts the process when the bytes that it gets end in the
// middle of a PRIORITY_UPDATE.

#include "libraries.h"

#define PRIORITY_UPDATE 0xF0700

/// Bytes of a number of variable length (RFC 9000 section 16).
static size_t size_of_number(uint8_t first) { return (size_t)1 << (first >> 6); }

static uint64_t number_at(const uint8_t *bytes) {
    uint64_t number = bytes[0] & 0x3F;
    for (size_t index = 1; index < size_of_number(bytes[0]); index++) number = number << 8 | bytes[index];
    return number;
}

static int pass(quic_connection *connection, int64_t stream, const uint8_t *data, size_t count) {
    nghttp3_ssize result = nghttp3_conn_read_stream(connection->http, stream, data, count, false);
    return result < 0 ? (int)result : 0;
}

/// Adds a byte to the frame that is gathered, and passes that on when it is whole, or when its head says that it is long.
static int gather(quic_connection *connection, int64_t stream, uint8_t byte) {
    control_frame *frame = &connection->control;
    frame->bytes[frame->count++] = byte;
    const size_t type_size = size_of_number(frame->bytes[0]);
    if (frame->count <= type_size) return 0;
    const size_t head_size = type_size + size_of_number(frame->bytes[type_size]), count = frame->count;
    if (count < head_size) return 0;
    const uint64_t length = number_at(frame->bytes + type_size);
    if (length > sizeof frame->bytes - head_size) {
        frame->rest = length;
        // The library ignores priorities of this length, too.
        frame->is_skipped = number_at(frame->bytes) == PRIORITY_UPDATE;
    } else if (count < head_size + length) {
        return 0;
    }
    frame->count = 0;
    return frame->rest > 0 && frame->is_skipped ? 0 : pass(connection, stream, frame->bytes, count);
}

int quic_read_one_way_stream(quic_connection *connection, int64_t stream, const uint8_t *data, size_t count, bool is_last) {
    stream_type *type = &connection->stream_types[stream / 4 % ONE_WAY_STREAMS];
    control_frame *frame = &connection->control;
    int result = 0;
    for (size_t used; count > 0 && result == 0; data += used, count -= used) {
        used = 1;
        if (type->count == 0 || type->count < type->size) {
            if (type->count == 0) type->size = (uint8_t)size_of_number(*data);
            type->is_other |= (type->count++ == 0 ? *data & 0x3F : *data) != 0;
            result = pass(connection, stream, data, 1);
        } else if (type->is_other) {
            result = pass(connection, stream, data, used = count);
        } else if (frame->rest > 0) {
            used = frame->rest < count ? (size_t)frame->rest : count;
            frame->rest -= used;
            if (!frame->is_skipped) result = pass(connection, stream, data, used);
        } else {
            result = gather(connection, stream, *data);
        }
    }
    return result == 0 && is_last ? (int)nghttp3_conn_read_stream(connection->http, stream, NULL, 0, true) : result;
}
