import Backends
import NIOCore

/// The data of a UDP session for the access log.
struct UDPSessionLogRecord {
    var client: String
    var listener: String
    var pool: LoopPool
    /// The last backend; nil when there was none.
    var backend: SharedBackend?
    var endReason: UDPSessionEndReason
    /// The number of backend failures.
    var retries: Int
    /// Traffic received from the client.
    var requests: (datagrams: Int, bytes: UInt64)
    /// Traffic received from the backend.
    var responses: (datagrams: Int, bytes: UInt64)
    var durationNanoseconds: UInt64
}

extension LoopAccessLog {
    /// Logs a finished UDP session, using the empty buffer `line`.
    func write(_ record: UDPSessionLogRecord, _ line: inout ByteBuffer) {
        self.beginLine(&line, client: record.client, listener: record.listener)
        let isWritten = self.write(
            &line,
            version: "udp",
            outcome: AccessLogOutcome(
                pool: record.pool,
                backend: record.backend,
                udpEndReason: record.endReason,
                retries: record.retries,
                bytes: (record.requests.bytes, record.responses.bytes),
                datagrams: (record.requests.datagrams, record.responses.datagrams),
                totalDuration: record.durationNanoseconds
            )
        )
        guard !isWritten else { return }
        line.writeStaticString(",\"protocol\":\"udp\",\"pool\":\"")
        line.writeEscaped(record.pool.settings.name)
        if let backend = record.backend {
            line.writeStaticString("\",\"backend\":\"")
            line.writeEscaped(backend.name)
        }
        line.writeStaticString("\",\"reason\":\"")
        line.writeStaticString(record.endReason.name)
        line.write(maxLength: 256) { writer in
            writer.write("\",\"retries\":")
            writer.write(UInt64(record.retries))
            writer.write(",\"datagrams_in\":")
            writer.write(UInt64(record.requests.datagrams))
            writer.write(",\"bytes_in\":")
            writer.write(record.requests.bytes)
            writer.write(",\"datagrams_out\":")
            writer.write(UInt64(record.responses.datagrams))
            writer.write(",\"bytes_out\":")
            writer.write(record.responses.bytes)
            writer.write(",\"total_ms\":")
            writer.write(milliseconds: record.durationNanoseconds)
            writer.write("}\n")
        }
        self.append(line)
    }
}
