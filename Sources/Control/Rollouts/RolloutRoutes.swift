import ApusConfiguration
import Base
import NIOHTTP1
package import Rollouts
import Statistics

/// The routes `/v1/rollouts` and `/v1/rollouts/files`.
///
/// Bundles are transferred in chunks to keep requests small.
enum RolloutRoutes {
    fileprivate static let paths = (all: "/v1/rollouts", files: "/v1/rollouts/files")
    /// The upload and download chunk sizes in bytes.
    ///
    /// A Base64-encoded upload chunk fits the request body limit.
    fileprivate static let partSizes = (up: 45_000, down: 4 << 20)

    fileprivate struct Chunk: Codable {
        var hash: String?
        var offset: Int?
        var data: String

        private enum CodingKeys: String, CodingKey { case hash, offset, data }
    }

    fileprivate struct StartRequest: Codable {
        var hash: String?
        var number: Int?
        var watch: String
        var requests: Int
        var by: String
        var note: String

        private enum CodingKeys: String, CodingKey { case hash, number, watch, requests, by, note }
    }

    static func all(_ desk: any RolloutAdmin) -> [RouteTable.Entry] {
        let entries: [RouteTable.Entry] = [
            .init(method: .GET, path: .exactly(paths.all), use: .rollout) { _ in try .json(await desk.report()) },
            .init(method: .GET, path: .exactly(paths.files), use: .rollout) { request in
                let query = try Query(request.query, keys: ["number", "offset"])
                let bytes = try await desk.bundle(query["number"].flatMap { Int($0) })
                let part = bytes.dropFirst(max(0, query["offset"].flatMap { Int($0) } ?? 0)).prefix(partSizes.down)
                return try .json(Chunk(data: Base64.text(of: Array(part))))
            },
            CommandRoutes.command(.PUT, .exactly(paths.files), .rollout) { request in
                guard let part = try? JSONDocument.decode(Chunk.self, from: request.body), let hash = part.hash,
                    let offset = part.offset, let bytes = Base64.decode(Array(part.data.utf8))
                else { throw CommandBody.ParseError(message: "hash, offset and Base64 data are required") }
                try desk.receive(bytes, at: offset, of: hash)
                return try .json(Chunk(data: ""))
            },
            CommandRoutes.command(.POST, .exactly(paths.all), .rollout) { request in
                let (subject, wish) = try order(request)
                let id = try await desk.begin(subject, wish)
                var report = await desk.report()
                report.id = String(id, radix: 16)
                return try .json(report)
            },
        ]
        return entries.map { entry in
            .init(method: entry.method, path: entry.path, use: entry.use) { request in
                do { return try await entry.answer(request) } catch let refusal as RolloutCommandError {
                    throw RouteTable.Rejection(.conflict, refusal.text)
                }
            }
        }
    }

    private static func order(_ request: ControlRequest) throws(CommandBody.ParseError) -> (RolloutTarget, Rollout.Options) {
        guard let order = try? JSONDocument.decode(StartRequest.self, from: request.body) else {
            throw .init(message: "the keys watch, requests, by and note are required; hash and number are optional")
        }
        guard let watch = Duration(text: order.watch), watch <= .seconds(3_600),
            (0...1_000_000).contains(order.requests)
        else {
            throw .init(message: "watch must be 0s to 1h, and requests 0 to 1000000")
        }
        var wish = Rollout.Options()
        (wish.watch, wish.requests) = (watch.nanoseconds / 1_000_000, order.requests)
        wish.by = TextSanitizer.of(order.by, bytesMax: 100) + (request.peer.map { " by token from \($0)" } ?? "")
        wish.note = TextSanitizer.of(order.note, bytesMax: 500)
        return (order.hash.map(RolloutTarget.bundle) ?? .earlier(order.number), wish)
    }
}

extension AdminClient {
    package static let rolloutsPath = RolloutRoutes.paths.all

    /// Sends a bundle to the node, and returns its hash.
    package func send(_ bundle: ConfigurationBundle) throws(AdminClientError) -> String {
        let packed = Packer.bytes(bundle)
        let (hash, size) = (ConfigurationBundle.hash(of: packed), RolloutRoutes.partSizes.up)
        for offset in stride(from: 0, to: packed.count, by: size) {
            let part = RolloutRoutes.Chunk(
                hash: hash,
                offset: offset,
                data: Base64.text(of: Array(packed[offset...].prefix(size)))
            )
            let _: RolloutRoutes.Chunk = try send("PUT", RolloutRoutes.paths.files, part)
        }
        return hash
    }

    package func rollOut(_ subject: RolloutTarget, _ wish: Rollout.Options) throws(AdminClientError) -> RolloutsDocument {
        var order = RolloutRoutes.StartRequest(watch: "\(wish.watch)ms", requests: wish.requests, by: wish.by, note: wish.note)
        switch subject {
        case .bundle(let hash): order.hash = hash
        case .earlier(let number): order.number = number
        }
        return try send("POST", Self.rolloutsPath, order)
    }

    /// Downloads the bundle of a revision, or of the served revision if `number` is nil.
    package func bundle(_ number: Int?) throws(AdminClientError) -> ConfigurationBundle {
        var packed: [UInt8] = []
        while true {
            let path = "\(RolloutRoutes.paths.files)?offset=\(packed.count)&number=\(number.map(String.init) ?? "")"
            let part = Base64.decode(Array(try read(RolloutRoutes.Chunk.self, at: path).data.utf8)) ?? []
            packed += part
            if part.count < RolloutRoutes.partSizes.down || packed.count > ConfigurationBundle.packedSizeMax { break }
        }
        guard let bundle = Packer.value(ConfigurationBundle.self, in: packed) else {
            throw invalid("the configuration bundle is corrupt")
        }
        return bundle
    }
}
