/// An application-level request between members over TCP, whose body is opaque to gossip.
///
/// It is not sent to members whose ``GossipProtocol`` number is too low to support peer queries.
package enum PeerQuery {
    /// Encodes an opaque request, or returns an empty payload if it exceeds the size limit.
    package static func payload(request: [UInt8], settings: GossipSettings) -> [UInt8] {
        payload(.peerQuery, request, settings) ?? []
    }

    /// Encodes an opaque response, or returns nil if it exceeds the size limit.
    package static func payload(response: [UInt8], settings: GossipSettings) -> [UInt8]? {
        payload(.peerQueryResponse, response, settings)
    }

    /// Returns the request body in a payload, if any.
    package static func request(in payload: [UInt8]) -> [UInt8]? { body(.peerQuery, in: payload) }

    /// Returns the response body in a payload, if any.
    package static func response(in payload: [UInt8]) -> [UInt8]? { body(.peerQueryResponse, in: payload) }

    private static func payload(_ kind: MessageKind, _ bytes: [UInt8], _ settings: GossipSettings) -> [UInt8]? {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        let mark = writer.beginMessage(kind)
        writer.writeBytes(bytes[...])
        return writer.end(mark) ? writer.bytes : nil
    }

    private static func body(_ kind: MessageKind, in payload: [UInt8]) -> [UInt8]? {
        var reader = PayloadReader(payload)
        while let found = reader?.nextMessageKind() {
            if found == kind.rawValue { return reader?.body }
        }
        return nil
    }
}
