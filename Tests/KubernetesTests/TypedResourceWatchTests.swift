import ApusConfiguration
import Glibc
import Synchronization
import TestSupport
import TestTraits
import Testing

@testable import Kubernetes

@Suite(.sockets, .timeLimit(.minutes(3)))
struct TypedResourceWatchTests {
    private let store = KubernetesObjectCache()

    /// A client whose requests are handled by `respond`, which gets the numeric query parameters.
    private func client(_ respond: @escaping @Sendable ([String: Int]) -> String?) -> KubernetesClient {
        var source = KubernetesSourceSettings(listenerNames: [])
        source.tokenFile = #filePath
        return KubernetesClient(source, variable: { _ in nil }) { request throws(KubernetesAPIError) in
            var query: [String: Int] = [:]
            for match in request.url.matches(of: #/(\w+)=(\d+)/#) { query[String(match.1)] = Int(match.2) }
            guard let body = respond(query) else { throw KubernetesAPIError("does not respond") }
            return (200, Array(body.utf8))
        }
    }

    @Test("A byte order mark is not part of the token")
    func tokenWithByteOrderMark() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var source = KubernetesSourceSettings(listenerNames: [])
        source.tokenFile = directory.file("token")
        let file = try #require(fopen(source.tokenFile, "w"))
        fputs("\u{FEFF}secret\r\n", file)
        fclose(file)
        let server = KubernetesClient(source, variable: { _ in nil }) { request throws(KubernetesAPIError) in
            (200, Array(request.headers[0].value.utf8))
        }
        #expect(try await server.send("GET", "/") == Array("Bearer secret".utf8))
    }

    @Test("A page that is too large is requested again in smaller parts")
    func largePages() async throws {
        let server = client { query in
            let (start, limit) = (query["continue"] ?? 0, query["limit"] ?? 0)
            guard limit <= 20 else { return nil }
            let end = min(start + limit, 100)
            let items = (start..<end).map { #"{"metadata": {"name": "\#($0)"}}"# }.joined(separator: ",")
            return #"{"metadata": {"continue": "\#(end < 100 ? "\(end)" : "")"}, "items": [\#(items)]}"#
        }
        _ = try await TypedResourceWatch<Secret>(store: store).listReturningResourceVersion(using: server)
        #expect(store.objects.secrets.count == 100)
    }

    @Test("Objects are listed again after a failed watch or a rollback", arguments: [true, false])
    func restoredServer(watchFails: Bool) async {
        let (secondWatch, continuation) = AsyncStream<Void>.makeStream()
        let watches = Atomic(0)
        let server = client { query in
            guard query["watch"] == nil else {
                if watches.add(1, ordering: .relaxed).newValue > 1 { continuation.finish() }
                return watchFails ? nil : ""
            }
            let version = watches.load(ordering: .relaxed) == 0 ? 100 : watchFails ? 200 : 50
            return
                #"{"metadata": {"resourceVersion": "\#(version)"}, "items": [{"metadata": {"name": "\#(version)"}}]}"#
        }
        let task = Task { await TypedResourceWatch<Secret>(store: store).run(using: server) }
        for await _ in secondWatch {}
        task.cancel()
        #expect(Array(store.objects.secrets.keys) == [watchFails ? "200" : "50"])
    }
}
