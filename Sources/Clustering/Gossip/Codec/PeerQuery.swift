/// An application-level request between members over TCP, whose body is opaque to gossip.
package enum PeerQuery {
    /// Identifies a query that may be sent twice, and asks the receiver to keep the connection open.
    package struct ID: Sendable, Equatable {
        /// Distinguishes the sender's concurrent queries to one member; a slot has one query at a time.
        package var slot: UInt8
        /// Increases with each query of the sender's process.
        package var number: UInt64

        package init(slot: UInt8, number: UInt64) { (self.slot, self.number) = (slot, number) }
    }

    /// Encodes an opaque request, or returns an empty payload if it exceeds the size limit.
    package static func encode(request: [UInt8], settings: GossipSettings) -> [UInt8] {
        makePayload(kind: .peerQuery, body: request, settings: settings) ?? []
    }

    /// Adds an ID to an encoded request.
    package static func adding(_ id: ID, to payload: [UInt8]) -> [UInt8] {
        payload
            + GossipStateMachine.encodeMessage { writer in
                let mark: Int = writer.beginMessage(.peerQueryID)
                writer.writeByte(id.slot)
                writer.writeVarint(id.number)
                writer.endMessage(startingAt: mark)
            }
    }

    /// Encodes an opaque response, or returns nil if it exceeds the size limit.
    package static func encode(response: [UInt8], settings: GossipSettings) -> [UInt8]? {
        makePayload(kind: .peerQueryResponse, body: response, settings: settings)
    }

    /// Returns the request body in a payload, if any.
    package static func decodeRequest(from payload: [UInt8]) -> [UInt8]? {
        reader(at: .peerQuery, in: payload)?.currentMessageBody
    }

    /// Returns the query ID in a payload, if any.
    package static func decodeID(from payload: [UInt8]) -> ID? {
        var reader: PayloadReader? = self.reader(at: .peerQueryID, in: payload)
        guard let slot = reader?.readByte(), let number = reader?.readVarint() else { return nil }
        return ID(slot: slot, number: number)
    }

    /// Returns the response body in a payload, if any.
    package static func decodeResponse(from payload: [UInt8]) -> [UInt8]? {
        reader(at: .peerQueryResponse, in: payload)?.currentMessageBody
    }

    private static func makePayload(kind: MessageKind, body: [UInt8], settings: GossipSettings) -> [UInt8]? {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        let mark = writer.beginMessage(kind)
        writer.writeBytes(body[...])
        return writer.endMessage(startingAt: mark) ? writer.bytes : nil
    }

    private static func reader(at kind: MessageKind, in payload: [UInt8]) -> PayloadReader? {
        var reader = PayloadReader(payload)
        while let found = reader?.nextMessageKind() {
            if found == kind.rawValue { return reader }
        }
        return nil
    }
}
