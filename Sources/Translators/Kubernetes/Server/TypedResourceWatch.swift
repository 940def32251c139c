import ApusConfiguration
import Base
import FoundationEssentials
import Synchronization

/// Keeps the cached Kubernetes objects of one resource kind up to date by list and watch.
protocol ResourceWatch: Sendable {
    /// The name of the watched Kubernetes resource kind; see ``KubernetesObject/cacheName``.
    var kindCacheName: String { get }
    /// Whether Apus can run if this resource kind is not installed or RBAC forbids access to it.
    var isOptional: Bool { get }

    /// Lists all objects and returns the resourceVersion, or nil if an optional kind is unavailable.
    func listReturningResourceVersion(using client: KubernetesClient) async throws(KubernetesAPIError) -> String?
    /// Lists and watches until cancelled, retrying after any error.
    func run(using client: KubernetesClient) async
    /// Encodes one page of cached objects for another cluster member, starting after the object named `objectKey`.
    func encodeClusterSyncPage(afterKey objectKey: String) -> [UInt8]?
    /// Copies all Kubernetes objects of this kind from another Apus cluster member, page by page.
    ///
    /// Returns false if the member stops responding.
    func copyObjectsFromClusterMember(_ fetchPage: (_ after: String) async -> [UInt8]?) async -> Bool
}

struct TypedResourceWatch<Object: KubernetesObject>: ResourceWatch {
    /// The range of page sizes for list requests, in objects.
    ///
    /// The smallest page fits into a response even with the largest objects.
    private static var listPageSizeRange: ClosedRange<Int> { 16...500 }
    /// The target size in bytes of one page of a Kubernetes list response.
    private static var preferredListPageBytes: Int { 8 << 20 }
    /// The target size in bytes of a page of objects sent to another cluster member.
    ///
    /// Gossip carries up to 4 MiB.
    private static var preferredClusterSyncPageBytes: Int { 256 << 10 }
    /// The maximum delay before a failed list or watch is retried.
    private static var maxRetryBackoff: Duration { .seconds(8) }

    let store: KubernetesObjectCache
    /// The namespace to watch, or nil for all.
    var namespace: String?
    /// Label and field selectors, as query parameters.
    var selectors: [String: String] = [:]
    var isOptional = false
    private let negotiatedAPIVersion = NegotiatedAPIVersion()

    /// The Kubernetes API group and version that the last list request succeeded with, and that the watch must also
    /// use.
    private final class NegotiatedAPIVersion: Sendable {
        let path = Mutex<String?>(nil)
    }

    var kindCacheName: String { Object.cacheName }

    private func collectionPath(query: String) -> String {
        let selected = selectors.map { "&\($0.key)=\(PercentEncoding.encode($0.value))" }.joined()
        return
            "\(Object.collectionPath(in: namespace, group: negotiatedAPIVersion.path.withLock { $0 }))?\(query)\(selected)"
    }

    /// The `Accept` header of a list or watch request.
    private static func mediaType(isList: Bool) -> String {
        guard Object.isMetadataOnly else { return "application/json" }
        return "application/json;as=PartialObjectMetadata\(isList ? "List" : "");g=meta.k8s.io;v=v1"
    }

    // MARK: Lists

    private struct List: Decodable {
        var metadata: ListMeta
        var items: [LenientItem]?

        private enum CodingKeys: String, CodingKey { case metadata, items }
    }

    private struct ListMeta: Decodable {
        var resourceVersion: String?
        var `continue`: String?

        private enum CodingKeys: String, CodingKey { case resourceVersion, `continue` }
    }

    /// Decodes leniently, so that one invalid object does not fail the list.
    private struct LenientItem: Decodable {
        var object: Object?

        init(from decoder: any Decoder) { object = try? Object(from: decoder) }
    }

    func listReturningResourceVersion(using client: KubernetesClient) async throws(KubernetesAPIError) -> String? {
        do throws(KubernetesAPIError) {
            return try await listUsingNewestAPIVersion(client: client)
        } catch {
            guard isOptionalKindUnavailable(error) else { throw error }
            store.markKindUnavailable(error: error, kind: kindCacheName)
            return nil
        }
    }

    private func listUsingNewestAPIVersion(client: KubernetesClient) async throws(KubernetesAPIError) -> String {
        negotiatedAPIVersion.path.withLock { $0 = nil }
        for older in Object.fallbackGroupVersions {
            do throws(KubernetesAPIError) {
                return try await listAllPages(using: client)
            } catch {
                guard error.status == 404 else { throw error }
                negotiatedAPIVersion.path.withLock { $0 = older }
            }
        }
        return try await listAllPages(using: client)
    }

    private func isOptionalKindUnavailable(_ failure: KubernetesAPIError) -> Bool {
        isOptional && [403, 404].contains(failure.status)
    }

    private func listAllPages(using client: KubernetesClient) async throws(KubernetesAPIError) -> String {
        var (objects, position) = ([Object](), ListMeta())
        var limit = Self.listPageSizeRange.lowerBound
        repeat {
            let rest = position.continue.map { "&continue=\(PercentEncoding.encode($0))" } ?? ""
            let body: [UInt8]
            let request = collectionPath(query: "limit=\(limit)\(rest)")
            do throws(KubernetesAPIError) {
                body = try await client.send("GET", request, accept: Self.mediaType(isList: true))
            } catch {
                // The list response may have been too large to receive, so retry with a smaller page size.
                guard error.status == nil, limit > Self.listPageSizeRange.lowerBound else { throw error }
                limit = Self.listPageSizeRange.lowerBound
                continue
            }
            let list: List = try KubernetesClient.decode(body, from: request)
            let fitting = min(limit * 4, limit * Self.preferredListPageBytes / body.count)
            limit = min(max(fitting, Self.listPageSizeRange.lowerBound), Self.listPageSizeRange.upperBound)
            objects += list.items?.compactMap(\.object) ?? []
            position = list.metadata
        } while position.continue?.isEmpty == false
        store.replaceAll(with: objects, isFromAPIServer: true)
        return position.resourceVersion ?? ""
    }

    // MARK: Changes

    func run(using client: KubernetesClient) async {
        var version: String?
        var backoff = Duration.milliseconds(250)
        while !Task.isCancelled {
            let began = ContinuousClock.now
            do throws(KubernetesAPIError) {
                if let known = version, try await hasResourceVersionRegressed(using: client, below: known) {
                    version = nil
                }
                // Relist if the objects were copied from another member: resuming the watch would overwrite them with
                // older changes.
                if version == nil || store.isCopiedFromClusterMember(kind: kindCacheName) {
                    version = try await listReturningResourceVersion(using: client)
                }
                if version != nil { try await watch(using: client, fromResourceVersion: &version) }
            } catch let failure where isOptionalKindUnavailable(failure) {
                version = nil
                store.markKindUnavailable(error: failure, kind: kindCacheName)
            } catch {
                // Relist after any failure. If etcd was restored meanwhile, a resumed watch would silently miss changes.
                version = nil
                // Status 410 is normal: the resourceVersion has expired.
                if error.status != 410 { store.record(watchError: error.message, of: kindCacheName) }
            }
            // Double the retry delay if the watch ended quickly, and otherwise reset it.
            backoff = .now - began > Self.maxRetryBackoff ? .milliseconds(250) : min(backoff * 2, Self.maxRetryBackoff)
            try? await Task.sleep(for: backoff * Double.random(in: 0.5...1))
        }
    }

    /// Whether the server's resourceVersion is lower than one that it sent earlier, as after an etcd restore.
    private func hasResourceVersionRegressed(using client: KubernetesClient, below version: String)
        async throws(KubernetesAPIError) -> Bool
    {
        let request = collectionPath(query: "limit=1")
        let body = try await client.send("GET", request, accept: Self.mediaType(isList: true))
        let list: List = try KubernetesClient.decode(body, from: request)
        guard let current = UInt64(list.metadata.resourceVersion ?? ""), let known = UInt64(version) else {
            return false
        }
        return current < known
    }

    /// Applies watch events until the API server ends the watch, and sets `version` to the last resourceVersion seen.
    private func watch(using client: KubernetesClient, fromResourceVersion version: inout String?)
        async throws(KubernetesAPIError)
    {
        let seconds = Int.random(in: 60...90)
        let events = WatchEventParser(store: store, version: version ?? "")
        let query = "watch=1&allowWatchBookmarks=true&timeoutSeconds=\(seconds)&resourceVersion=\(version ?? "")"
        defer { version = events.version }
        // If the server has not ended the watch soon after `timeoutSeconds`, the connection is dead.
        _ = try await client.send(
            "GET",
            collectionPath(query: query),
            accept: Self.mediaType(isList: false),
            timeout: .seconds(seconds + 10)
        ) { events.read($0) }
        if let failure = events.failure { throw failure }
    }

    private struct Event: Decodable {
        var type: String
        var object: Object?
        var version: String?
        var status: KubernetesErrorStatus?

        private enum CodingKeys: CodingKey { case type, object }
        private struct ObjectWithVersion: Decodable {
            var metadata: ListMeta

            private enum CodingKeys: String, CodingKey { case metadata }
        }

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            type = try fields.decode(String.self, forKey: .type)
            if type == "ERROR" { status = try fields.decode(KubernetesErrorStatus.self, forKey: .object) }
            version = try? fields.decode(ObjectWithVersion.self, forKey: .object).metadata.resourceVersion
            object = try? fields.decode(Object.self, forKey: .object)
        }
    }

    /// Parses newline-delimited watch events from arbitrary chunks.
    private final class WatchEventParser: Sendable {
        /// The maximum size in bytes of one line (one event) in a watch stream.
        ///
        /// No API server stores larger objects.
        private static var maxEventLineBytes: Int { 8 << 20 }

        private let store: KubernetesObjectCache
        private let state: Mutex<(rest: [UInt8], version: String, failure: KubernetesAPIError?)>

        init(store: KubernetesObjectCache, version: String) {
            self.store = store
            state = Mutex(([], version, nil))
        }

        var version: String { state.withLock { $0.version } }
        var failure: KubernetesAPIError? { state.withLock { $0.failure } }

        func read(_ bytes: [UInt8]) {
            state.withLock { state in
                var start = 0
                while state.failure == nil, let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
                    let event = try? JSONDecoder().decode(Event.self, from: Data(state.rest + bytes[start..<end]))
                    (state.rest, start) = ([], end + 1)
                    state.failure = apply(event)
                    if state.failure == nil, let version = event?.version { state.version = version }
                }
                if state.failure == nil { state.rest += bytes[start...] }
                if state.rest.count > Self.maxEventLineBytes { state.failure = apply(nil) }
            }
        }

        /// Applies a Kubernetes watch event to the cached objects.
        ///
        /// Returns an error if the watch must end.
        private func apply(_ event: Event?) -> KubernetesAPIError? {
            guard let event else { return KubernetesAPIError("sent an invalid watch event", status: 410) }
            if let status = event.status {
                return KubernetesAPIError(
                    "ended a watch: \(TextSanitizer.sanitize(status.message ?? "", maxBytes: 400))",
                    status: status.code
                )
            }
            if let object = event.object, event.type != "BOOKMARK" {
                store.update { $0.set(event.type == "DELETED" ? nil : object, forKey: object.metadata.namespacedName) }
            }
            return nil
        }
    }

    // MARK: Members

    /// Encodes a page of the cached Kubernetes objects whose keys sort after `objectKey`, in key order.
    ///
    /// An empty page marks the end.
    func encodeClusterSyncPage(afterKey objectKey: String) -> [UInt8]? {
        let table = store.objects[keyPath: Object.cacheKeyPath]
        var page = Array("[".utf8)
        for objectKey in table.keys.filter({ $0 > objectKey }).sorted()
        where page.count < Self.preferredClusterSyncPageBytes {
            guard let json = try? JSONEncoder().encode(table[objectKey]) else { return nil }
            page += (page.count > 1 ? Array(",".utf8) : []) + json
        }
        return page + "]".utf8
    }

    func copyObjectsFromClusterMember(_ fetchPage: (_ after: String) async -> [UInt8]?) async -> Bool {
        var objects: [Object] = []
        while let bytes = await fetchPage(objects.last?.metadata.namespacedName ?? ""),
            let page = try? JSONDecoder().decode([Object].self, from: Data(bytes))
        {
            objects += page
            guard page.isEmpty else { continue }
            store.replaceAll(with: objects, isFromAPIServer: false)
            return true
        }
        return false
    }
}

extension KubernetesSourceSettings {
    /// Creates a watch for each Kubernetes resource kind that this configuration needs.
    func makeResourceWatches(updating cache: KubernetesObjectCache) -> [any ResourceWatch] {
        // Exclude these Secret types: they are numerous or large, and no Ingress can use them.
        let useless = ["helm.sh/release.v1", "kubernetes.io/service-account-token", "kubernetes.io/dockerconfigjson"]
        let secrets = ["fieldSelector": useless.map { "type!=\($0)" }.joined(separator: ",")]
        var watches: [any ResourceWatch] = [
            TypedResourceWatch<IngressClass>(store: cache), TypedResourceWatch<KubernetesService>(store: cache),
            TypedResourceWatch<EndpointSlice>(store: cache),
            TypedResourceWatch<Secret>(store: cache, selectors: secrets),
        ]
        if let selector = namespaceSelector {
            watches.append(TypedResourceWatch<Namespace>(store: cache, selectors: ["labelSelector": selector]))
        }
        if let names = configMap?.split(separator: "/").map(String.init) {
            let selectors = ["fieldSelector": "metadata.name=\(names[1])"]
            watches.append(TypedResourceWatch<ConfigMap>(store: cache, namespace: names[0], selectors: selectors))
        }
        watches.append(TypedResourceWatch<Ingress>(store: cache))
        guard gateways != nil else { return watches }
        if namespaceSelector == nil { watches.append(TypedResourceWatch<Namespace>(store: cache, isOptional: true)) }
        return watches + [
            TypedResourceWatch<GatewayObject<GatewayClass>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<Gateway>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<HTTPRoute>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<GRPCRoute>>(store: cache, isOptional: true),
            TypedResourceWatch<ReferenceGrant>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<TLSRoute>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<TCPRoute>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<UDPRoute>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<BackendTLSPolicy>>(store: cache, isOptional: true),
            TypedResourceWatch<GatewayObject<ListenerSet>>(store: cache, isOptional: true),
            TypedResourceWatch<CAConfigMap>(store: cache, isOptional: true),
            TypedResourceWatch<CRDSummary>(store: cache, isOptional: true),
        ]
    }
}
