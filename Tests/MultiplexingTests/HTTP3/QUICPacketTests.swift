import Cryptography
import Testing

@testable import Multiplexing

@Suite("QUIC connection IDs and stateless packets")
struct QUICPacketTests {
    private let keys = QUICPeer.keys
    private let home = QUICPeer.home

    private func bytes(hexadecimal text: String) -> [UInt8] {
        let digits = text.compactMap(\.hexDigitValue)
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    /// The stateless response to a datagram; empty if there is none.
    private func response(to datagram: [UInt8], _ write: (QUICPacket, UnsafeMutableRawPointer) -> Int) -> [UInt8] {
        let buffer = UnsafeMutableRawPointer.allocate(byteCount: QUICPacket.maxSize, alignment: 1)
        defer { buffer.deallocate() }
        let count = datagram.withUnsafeBytes { QUICPacket($0).map { write($0, buffer) } } ?? 0
        return Array(UnsafeRawBufferPointer(start: buffer, count: count))
    }

    @Test("IDs are unique, expose their slot, and reveal their socket group only to members")
    func ids() {
        let ids = (0..<256).map { self.keys.current.makeConnectionID(self.home, socketIndex: $0) }
        #expect(ids.map(\.socketIndex) == Array(0..<256) && Set(ids.map(\.encryptedSocketGroupID)).count == 256)
        #expect(ids.allSatisfy { $0.kind == .client && self.keys.current.socketGroup(of: $0) == self.home })
        #expect(QUICKeys(SymmetricKey(data: [2])).current.socketGroup(of: ids[0]) != self.home)
    }

    @Test("socket groups differ by host, node, address and port")
    func homes() {
        let others = [
            QUICSocketGroupID(.host("b"), addressHash: "::", port: 443),
            QUICSocketGroupID(.node("a"), addressHash: "::", port: 443),
            QUICSocketGroupID(.host("a"), addressHash: "0.0.0.0", port: 443),
            QUICSocketGroupID(.host("a"), addressHash: "::", port: 444),
        ]
        #expect(Set(others + [self.home]).count == 5)
    }

    @Test("IDs, reset tokens and relayed packets keep their cross-release layout")
    func layout() throws {
        let bytes = self.bytes(hexadecimal: "33af72ef3bdce229e92af74b07165abbb6aa72ef")
        let id = try #require(bytes.withUnsafeBytes { ConnectionID($0) })
        #expect(id.kind == .client && id.socketIndex == 5 && self.keys.current.socketGroup(of: id) == self.home)
        let reset = self.response(to: [0x40] + bytes + bytes) { $0.writeStatelessReset(to: $1, key: self.keys.current) }
        #expect(Array(reset.suffix(16)) == self.bytes(hexadecimal: "2a6c7bec592225d01d7d3bc0506da7c3"))
        let relayed = RelayedQUICPacket(ingressSocket: (443, 2), ecn: 1, addresses: Array(0..<48), packet: [9])
        #expect(
            Array(relayed.serialized(as: .forwarded, toSocketIndex: 5, keys: self.keys).suffix(16))
                == self.bytes(hexadecimal: "b16db82dd6514939f8a68804df995e17")
        )
    }

    @Test("a relayed packet verifies with any cluster key and fails if modified")
    func relayed() {
        let relayed = RelayedQUICPacket(ingressSocket: (443, 2), ecn: 1, addresses: Array(0..<48), packet: [1, 2, 3])
        let datagram = relayed.serialized(as: .returned, toSocketIndex: 7, keys: self.keys)
        let rotating = QUICKeys(SymmetricKey(data: [2]), others: [SymmetricKey(data: [1])])
        #expect(datagram.withUnsafeBytes { RelayedQUICPacket($0, keys: rotating) } == relayed)
        #expect(
            datagram.withUnsafeBytes {
                QUICPacket($0)?.destinationConnectionID.map { $0.kind == .returned && $0.socketIndex == 7 }
            } == true
        )
        for index in datagram.indices {
            var changed = datagram
            changed[index] ^= 1
            #expect(changed.withUnsafeBytes { RelayedQUICPacket($0, keys: self.keys) } == nil)
        }
    }

    @Test(
        "a stateless reset is shorter than the packet that triggered it",
        arguments: [(21, 0), (22, 21), (44, 43), (1_200, 43)]
    )
    func resets(cause: Int, length: Int) {
        let datagram = [UInt8](repeating: 0x40, count: cause)
        #expect(self.response(to: datagram) { $0.writeStatelessReset(to: $1, key: self.keys.current) }.count == length)
    }

    @Test("only a full-size datagram triggers version negotiation")
    func versions() {
        let head: [UInt8] = [0xC0, 1, 2, 3, 4, 2, 7, 7, 1, 8]
        let negotiation = self.response(to: head + repeatElement(0, count: 1_190)) {
            $0.writeVersionNegotiation(to: $1)
        }
        #expect(Array(negotiation.dropFirst()) == [0, 0, 0, 0, 1, 8, 2, 7, 7, 0, 0, 0, 1])
        #expect(self.response(to: head + repeatElement(0, count: 1_189)) { $0.writeVersionNegotiation(to: $1) } == [])
    }

    @Test("a Retry token validates one address for ten seconds on all members")
    func retry() throws {
        let (peer, id) = (QUICPeer(connects: false), self.keys.current.makeConnectionID(self.home, socketIndex: 0))
        let retry = self.response(to: try #require(peer.nextPacket())) { packet, buffer in
            QUICPeer.address.withUnsafeBytes { client in
                QUICInitialPacket(packet, from: client, keys: self.keys, date: 0)?
                    .writeRetry(to: buffer, id: id, clientAddress: client, keys: self.keys, unixNanoseconds: 0) ?? 0
            }
        }
        peer.packetBuffer.copyMemory(from: retry, byteCount: retry.count)
        peer.sendPacket(byteCount: retry.count, to: UnsafeRawBufferPointer(start: nil, count: 0), ecn: 0)
        let second = try #require(peer.nextPacket())
        func isValidated(
            from address: [UInt8] = QUICPeer.address,
            by keys: QUICKeys = QUICPeer.keys,
            after seconds: UInt64 = 9
        ) -> Bool? {
            second.withUnsafeBytes { datagram in
                address.withUnsafeBytes { client in
                    QUICPacket(datagram).flatMap {
                        QUICInitialPacket($0, from: client, keys: keys, date: seconds * 1_000_000_000)
                    }?.isAddressValidated
                }
            }
        }
        #expect(isValidated(by: QUICKeys(SymmetricKey(data: [2]), others: [SymmetricKey(data: [1])])) == true)
        #expect(isValidated(by: QUICKeys(SymmetricKey(data: [2]))) == false)
        #expect(
            isValidated(from: QUICPeer.address.map { $0 == 127 ? 10 : $0 }) == false && isValidated(after: 11) == false
        )
        peer.receive(second)
        peer.connect()
        #expect(peer.session.isHandshakeComplete)
    }
}
