import ApusConfiguration
import Base
import NIOHTTP1
package import Rollouts

/// The routes `/v1/rollouts` and `/v1/rollouts/files`.
///
/// Bundles are transferred in chunks to keep requests small.
enum RolloutRoutes {
    fileprivate static let paths = (all: "/v1/rollouts", files: "/v1/rollouts/files")
    /// The upload and download chunk sizes in bytes.
    ///
    /// A Base64-encoded upload chunk fits the request body limit.
    fileprivate static let bundleTransferChunkBytes = (up: 45_000, down: 4 << 20)

    fileprivate struct BundleChunk: Codable {
        var hash: String?
        var offset: Int?
        var data: String

        private enum CodingKeys: String, CodingKey { case hash, offset, data }
    }

    fileprivate struct StartRolloutRequest: Codable {
        var bundleHash: String?
        var rollbackRevision: Int?
        var observationTime: String
        var minCanaryRequests: Int
        var author: String
        var note: String
        var allowsResponseChange: Bool?
        var omittedHosts: [String]?

        private enum CodingKeys: String, CodingKey {
            case bundleHash = "hash", rollbackRevision = "number", observationTime = "watch", minCanaryRequests =
                "requests", author = "by", note, allowsResponseChange = "allow_response_change"
            case omittedHosts = "without"
        }
    }

    static func routes(_ admin: any RolloutCommandHandler) -> [ControlServerRouter.Entry] {
        let entries: [ControlServerRouter.Entry] = [
            .init(method: .GET, path: .exactly(paths.all), accessLevel: .rollout) { _ in try .json(await admin.report())
            },
            .init(method: .GET, path: .exactly(paths.files), accessLevel: .rollout) { request in
                let query = try AdminQueryParameters(request.query, keys: ["number", "offset"])
                let bytes = try await admin.packedBundle(revision: query["number"].flatMap { Int($0) })
                let chunk = bytes.dropFirst(max(0, query["offset"].flatMap { Int($0) } ?? 0)).prefix(
                    bundleTransferChunkBytes.down
                )
                return try .json(BundleChunk(data: Base64.encodedString(of: Array(chunk))))
            },
            MutatingAdminRoutes.commandRoute(.PUT, .exactly(paths.files), .rollout) { request in
                guard let chunk = try? JSONDocumentCodec.decode(BundleChunk.self, from: request.body),
                    let hash = chunk.hash,
                    let offset = chunk.offset, let bytes = Base64.decode(Array(chunk.data.utf8))
                else {
                    throw AdminCommandBodyCodec.ParseError(message: "'hash', 'offset' and Base64 'data' are required")
                }
                try admin.receiveBundleChunk(bytes, at: offset, bundleHash: hash)
                return try .json(BundleChunk(data: ""))
            },
            MutatingAdminRoutes.commandRoute(.POST, .exactly(paths.all), .rollout) { request in
                let (content, options) = try parseStartRequest(request)
                let id = try await admin.startOrAbortRollout(content, options)
                var report = await admin.report()
                let stable = report.rollouts.first { $0.revisionNumber == report.stableRevision && $0.state == "done" }
                report.affectedRolloutID = id.map { String($0, radix: 16) } ?? (stable ?? report.rollouts.first)?.id
                report.wasAlreadyRolledBack = id == nil ? true : nil
                return try .json(report)
            },
        ]
        return entries.map { entry in
            .init(method: entry.method, path: entry.path, accessLevel: entry.accessLevel) { request in
                do { return try await entry.handler(request) } catch let rejection as RolloutCommandError {
                    throw ControlServerRouter.Rejection(.conflict, rejection.message)
                }
            }
        }
    }

    private static func parseStartRequest(_ request: ControlRequest) throws(AdminCommandBodyCodec.ParseError) -> (
        RolloutTargetConfiguration, Rollout.Options
    ) {
        guard let startRequest = try? JSONDocumentCodec.decode(StartRolloutRequest.self, from: request.body) else {
            throw .init(message: "'watch', 'requests', 'by' and 'note' are required; 'hash' and 'number' are optional")
        }
        guard let watch = Duration(configurationText: startRequest.observationTime), watch <= .seconds(3_600),
            (0...1_000_000).contains(startRequest.minCanaryRequests)
        else {
            throw .init(message: "'watch' must be 0s to 1h, and 'requests' 0 to 1000000")
        }
        var options = Rollout.Options()
        (options.observationMilliseconds, options.minCanaryRequests) = (
            watch.nanoseconds / 1_000_000, startRequest.minCanaryRequests
        )
        options.author =
            TextSanitizer.sanitize(startRequest.author, maxBytes: 100)
            + (request.peerAddress.map { " by token from \($0)" } ?? "")
        options.note = TextSanitizer.sanitize(startRequest.note, maxBytes: 500)
        let flags: Rollout.Flags = startRequest.allowsResponseChange == true ? .allowsResponseChange : []
        guard let hash = startRequest.bundleHash else { return (.rollback(startRequest.rollbackRevision), options) }
        return (.bundle(hash, flags, omittedHosts: Set(startRequest.omittedHosts ?? [])), options)
    }
}

extension AdminClient {
    package static let rolloutsPath = RolloutRoutes.paths.all

    /// Uploads a configuration bundle to the node, and returns its hash.
    package func upload(_ bundle: ConfigurationBundle) throws(AdminClientError) -> String {
        let packed = BinaryPacker.encode(bundle)
        let (hash, size) = (ConfigurationBundle.contentHash(of: packed), RolloutRoutes.bundleTransferChunkBytes.up)
        for offset in stride(from: 0, to: packed.count, by: size) {
            let chunk = RolloutRoutes.BundleChunk(
                hash: hash,
                offset: offset,
                data: Base64.encodedString(of: Array(packed[offset...].prefix(size)))
            )
            let _: RolloutRoutes.BundleChunk = try send("PUT", RolloutRoutes.paths.files, chunk)
        }
        return hash
    }

    package func rollOut(_ content: RolloutTargetConfiguration, _ options: Rollout.Options) throws(AdminClientError)
        -> RolloutsDocument
    {
        var startRequest = RolloutRoutes.StartRolloutRequest(
            observationTime: "\(options.observationMilliseconds)ms",
            minCanaryRequests: options.minCanaryRequests,
            author: options.author,
            note: options.note
        )
        switch content {
        case .bundle(let hash, let flags, let omittedHosts):
            startRequest.bundleHash = hash
            startRequest.omittedHosts = omittedHosts.isEmpty ? nil : omittedHosts.sorted()
            startRequest.allowsResponseChange = flags.contains(.allowsResponseChange)
        case .rollback(let number): startRequest.rollbackRevision = number
        }
        return try send("POST", Self.rolloutsPath, startRequest)
    }

    /// Downloads the configuration bundle of a revision, or of the revision in use if `number` is nil.
    package func downloadBundle(revision number: Int?) throws(AdminClientError) -> ConfigurationBundle {
        var packed: [UInt8] = []
        while true {
            let path = "\(RolloutRoutes.paths.files)?offset=\(packed.count)&number=\(number.map(String.init) ?? "")"
            let chunk = Base64.decode(Array(try read(RolloutRoutes.BundleChunk.self, at: path).data.utf8)) ?? []
            packed += chunk
            if chunk.count < RolloutRoutes.bundleTransferChunkBytes.down
                || packed.count > ConfigurationBundle.maxPackedSize
            {
                break
            }
        }
        guard let bundle = BinaryPacker.decode(ConfigurationBundle.self, in: packed) else {
            throw invalidResponseError("the configuration bundle is corrupt")
        }
        return bundle
    }
}
