import Backends
import NIOCore

/// The data of a UDP session for the access log.
struct UDPSessionLogRecord {
    var clientAddress: String
    var listenerName: String
    var routeNumber: Int
    var pool: PerLoopPoolState
    /// The backend that the UDP session used last, or nil if none was selected.
    var backend: SharedBackendState?
    var endReason: UDPSessionEndReason
    /// The number of backend failures.
    var retries: Int
    /// Traffic received from the client.
    var requests: (datagrams: Int, bytes: UInt64)
    /// Traffic received from the backend.
    var responses: (datagrams: Int, bytes: UInt64)
    var durationNanoseconds: UInt64
}

extension PerLoopAccessLogBuffer {
    /// Writes the access log line of a finished UDP session.
    ///
    /// `lineBuffer` is a scratch buffer, which must be empty.
    func write(_ record: UDPSessionLogRecord, using lineBuffer: inout ByteBuffer) {
        let outputs: Outputs = self.outputs(
            for: AccessLogSelector.Subject(
                hostPattern: self.hostPattern(),
                listener: record.listenerName,
                status: 0,
                isFailed: ![.answered, .idle, .shutdown].contains(record.endReason),
                duration: record.durationNanoseconds
            )
        )
        guard !outputs.isEmpty else { return }
        self.beginLine(&lineBuffer, client: record.clientAddress, listener: record.listenerName)
        let isWritten = self.finishL4TemplateLine(
            &lineBuffer,
            to: outputs,
            protocolName: "udp",
            outcome: AccessLogResultFields(
                routeNumber: record.routeNumber,
                pool: record.pool,
                backend: record.backend,
                udpEndReason: record.endReason,
                retries: record.retries,
                byteCounts: (record.requests.bytes, record.responses.bytes),
                datagramCounts: (record.requests.datagrams, record.responses.datagrams),
                totalDuration: record.durationNanoseconds
            )
        )
        guard !isWritten else { return }
        lineBuffer.writeStaticString(",\"protocol\":\"udp\",\"pool\":\"")
        lineBuffer.writeJSONEscaped(record.pool.settings.name)
        if let backend = record.backend {
            lineBuffer.writeStaticString("\",\"backend\":\"")
            lineBuffer.writeJSONEscaped(backend.name)
        }
        lineBuffer.writeStaticString("\",\"reason\":\"")
        lineBuffer.writeStaticString(record.endReason.name)
        lineBuffer.write(maxLength: 288) { writer in
            writer.write("\",\"route\":")
            writer.write(UInt64(record.routeNumber))
            writer.write(",\"retries\":")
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
            writer.writeAsMilliseconds(nanoseconds: record.durationNanoseconds)
            writer.write("}\n")
        }
        self.append(lineBuffer, to: outputs)
    }
}
