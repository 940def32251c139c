import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Runs uploads from HTTP/2 clients that leave at random, to HTTP/2 backends that retire their connections at random.
///
/// Invariants: no upload is processed twice or with another body. Each complete one is processed, unless memory was short.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct DeliveryScheduleTests {
    @Test(arguments: 0..<4) func schedules(part: Int) throws {
        var total = 0
        for seed in (part * 25)..<(part * 25 + 25) {
            try TwoSites.run(pools: ", protocol: h2, request_buffering: \(seed % 3 == 0)") { _, harness in
                var schedule = Schedule(harness: harness, random: FastRandomGenerator(seed: UInt64(seed)))
                let (memory, isShort) = (SimulatedMemory(harness, mebibytes: 8, percent: 10), seed % 4 == 0)
                for _ in 0..<60 {
                    try schedule.step()
                    if isShort { memory.use(percent: schedule.random.element([10, 10, 84])) }
                }
                for _ in 0..<3 { try schedule.serve(mayRetire: false) }
                for upload in schedule.uploads {
                    let isRight = upload.processed == (upload.isComplete ? [upload.body] : [])
                    #expect(isRight || (isShort && upload.processed.isEmpty), "seed \(seed)")
                    total += upload.processed.count
                }
            }
        }
        #expect(total > 100)
    }

    private struct Upload {
        let client: SimulatedHTTP2Peer
        var body: [UInt8] = []
        var isComplete = false
        /// The bodies that backends have processed.
        var processed: [[UInt8]] = []
    }

    private struct Schedule {
        let harness: ProxyHarness
        var random: FastRandomGenerator
        var uploads: [Upload] = []
        var backends: [(peer: SimulatedHTTP2Peer, lastStream: Int?)] = []

        mutating func step() throws {
            defer { self.harness.settle() }
            guard !self.random.chance(20) else { return try self.serve(mayRetire: true) }
            let open = self.uploads.indices.filter {
                !self.uploads[$0].isComplete && !self.uploads[$0].client.wire.isClosed
            }
            guard open.count >= 3 else { return try self.beginUpload() }
            let index = self.random.element(open)
            let wire = self.uploads[index].client.wire
            let part = [UInt8](
                repeating: UInt8(self.random.nextIntBelow(128)),
                count: 1 + self.random.nextIntBelow(3_000)
            )
            let isLast = self.random.chance(35) || self.uploads[index].body.count > 30_000
            wire.send(Frame(type: Frame.Kind.data, flags: isLast ? 1 : 0, stream: 1, payload: part).bytes)
            self.uploads[index].body += part
            self.uploads[index].isComplete = isLast
            guard self.random.chance(isLast ? 60 : 5) else { return }
            if self.random.chance(50) { wire.finish() }
            self.harness.settle()
            wire.fail(IOError(errnoCode: ECONNRESET, reason: "recv"))
        }

        private mutating func beginUpload() throws {
            let client = SimulatedHTTP2Peer(
                try self.harness.client(worker: self.random.nextIntBelow(2)),
                isServer: false
            )
            let path = "/\(self.uploads.count)"
            client.begin(
                [":method": "POST", ":scheme": "http", ":path": path, ":authority": "a"],
                on: 1,
                isLast: false
            )
            self.uploads.append(Upload(client: client))
        }

        /// Lets each backend process its complete requests, or first refuse those after the last that it has processed.
        mutating func serve(mayRetire: Bool) throws {
            while let wire = try self.harness.accept() {
                self.backends.append((SimulatedHTTP2Peer(wire, isServer: true), nil))
            }
            self.harness.settle()
            for (index, (peer, lastStream)) in self.backends.enumerated() {
                peer.read()
                if mayRetire, lastStream == nil, !peer.streams.isEmpty, self.random.chance(50) {
                    self.backends[index].lastStream = peer.streams.filter(\.value.isLocalClosed).keys.max() ?? 1
                    peer.goAway(lastStream: self.backends[index].lastStream)
                }
                for (id, stream) in peer.streams.sorted(by: { $0.key < $1.key })
                where stream.isRemoteClosed && !stream.wasReset && !stream.isLocalClosed {
                    guard id <= self.backends[index].lastStream ?? .max else { break }
                    let path = try #require(stream.sections[0].first(name: ":path"))
                    self.uploads[try #require(Int(path.dropFirst()))].processed.append(stream.body)
                    peer.begin([":status": "204"], on: id, isLast: true)
                }
            }
            self.harness.settle()
        }
    }
}
