/// An application-level request between members over TCP, whose body is opaque to gossip.
///
/// It is not sent to members whose ``GossipProtocolVersion`` number is too low to support peer queries.
package enum PeerQuery {
    /// Encodes an opaque request, or returns an empty payload if it exceeds the size limit.
    package static func encode(request: [UInt8], settings: GossipSettings) -> [UInt8] {
        makePayload(kind: .peerQuery, body: request, settings: settings) ?? []
    }

    /// Encodes an opaque response, or returns nil if it exceeds the size limit.
    package static func encode(response: [UInt8], settings: GossipSettings) -> [UInt8]? {
        makePayload(kind: .peerQueryResponse, body: response, settings: settings)
    }

    /// Returns the request body in a payload, if any.
    package static func decodeRequest(from payload: [UInt8]) -> [UInt8]? { body(.peerQuery, in: payload) }

    /// Returns the response body in a payload, if any.
    package static func decodeResponse(from payload: [UInt8]) -> [UInt8]? { body(.peerQueryResponse, in: payload) }

    private static func makePayload(kind: MessageKind, body: [UInt8], settings: GossipSettings) -> [UInt8]? {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        let mark = writer.beginMessage(kind)
        writer.writeBytes(body[...])
        return writer.endMessage(startingAt: mark) ? writer.bytes : nil
    }

    private static func body(_ kind: MessageKind, in payload: [UInt8]) -> [UInt8]? {
        var reader = PayloadReader(payload)
        while let found = reader?.nextMessageKind() {
            if found == kind.rawValue { return reader?.currentMessageBody }
        }
        return nil
    }
}
