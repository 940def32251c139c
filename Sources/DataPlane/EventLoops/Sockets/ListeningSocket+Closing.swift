import CLinux
import Glibc

extension ListeningSocket {
    /// Blocks new connections, while those in the accept queue can still be accepted.
    ///
    /// The kernel drops new SYN packets. Clients retransmit them after a second, and are then refused, or accepted by a
    /// socket that has taken over the port. For a Unix socket, the file is removed.
    package func blockNewConnections() {
        self.unlinkSocketFile()
        /// The offset of the flags in a TCP header.
        let flags: UInt32 = 13
        let (syn, ack): (UInt32, UInt32) = (0x02, 0x10)
        var steps = [
            clinux_filter_step(code: UInt16(CLINUX_LOAD_BYTE), skipped_if_true: 0, skipped_if_false: 0, value: flags),
            clinux_filter_step(code: UInt16(CLINUX_AND), skipped_if_true: 0, skipped_if_false: 0, value: syn | ack),
            clinux_filter_step(code: UInt16(CLINUX_SKIP_IF_EQUAL), skipped_if_true: 0, skipped_if_false: 1, value: syn),
            clinux_filter_step(code: UInt16(CLINUX_KEEP), skipped_if_true: 0, skipped_if_false: 0, value: 0),
            clinux_filter_step(code: UInt16(CLINUX_KEEP), skipped_if_true: 0, skipped_if_false: 0, value: .max),
        ]
        let result = steps.withUnsafeMutableBufferPointer { steps in
            var filter = clinux_filter(length: UInt16(steps.count), steps: steps.baseAddress)
            return setsockopt(
                self.descriptor,
                SOL_SOCKET,
                CLINUX_ATTACH_FILTER,
                &filter,
                socklen_t(MemoryLayout<clinux_filter>.size)
            )
        }
        // Recent kernels require CAP_NET_ADMIN for the filter that drops SYN packets. Fall back to a minimum TTL of
        // 255, which almost no client's packets have.
        if result != 0 { Self.setMinimumTTL(255, on: self.descriptor) }
    }

    /// Makes the kernel drop the socket's incoming packets that have a lower TTL (RFC 5082); accepted sockets inherit the value.
    package static func setMinimumTTL(_ ttl: CInt, on socket: CInt) {
        var value = ttl
        let size = socklen_t(MemoryLayout<CInt>.size)
        setsockopt(socket, CInt(IPPROTO_IP), IP_MINTTL, &value, size)
        setsockopt(socket, CInt(IPPROTO_IPV6), IPV6_MINHOPCOUNT, &value, size)
    }
}
