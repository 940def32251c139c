import ApusConfiguration
import Discovery
import HTTPClient
import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Fetches backend lists and IP blocklists from URLs.
final class AddressListDownloader: Sendable {
    /// The capacity of the LRU cache of HTTP clients.
    private static let maxCachedClients = 64

    private let eventLoop: any EventLoop
    private let logger: Logger
    /// HTTP clients by TLS settings, most recently used last.
    private let cachedHTTPClients = NIOLockedValueBox<[(tls: Pool.TLS, client: HTTPClient)]>([])

    init(on eventLoop: any EventLoop, logger: Logger) {
        self.eventLoop = eventLoop
        self.logger = logger
    }

    /// Fetches a backend list or IP blocklist from its URL.
    func fetch(_ list: Pool.RemoteList, _ headers: [(name: String, value: String)]) async -> HTTPFetchResult {
        guard let address = HTTPURL(list.url) else { return .failed(reason: "is not an http or https URL") }
        let client: HTTPClient
        do {
            client = try self.httpClient(for: list.tls)
        } catch {
            return .failed(reason: "\(error)")
        }
        defer {
            if let reason = client.takeTLSReloadError() {
                self.logger.error(
                    "cannot load changed certificates; keeping the previous ones",
                    metadata: ["list": "\(list.displayName)", "reason": "\(reason)"]
                )
            }
        }
        do throws(HTTPClient.Failure) {
            let request = HTTPClient.Request(
                address,
                headers: headers,
                timeout: list.timeout,
                maxSize: list.maxResponseBytes
            )
            let response = try await client.send(request)
            return .response(status: response.status, headers: response.headers, body: response.body)
        } catch {
            return .failed(
                reason: error == .tooLarge ? "is longer than max_size, \(list.maxResponseBytes) bytes" : error.text
            )
        }
    }

    /// Returns the cached client for these TLS settings, or creates one, which reads certificate files.
    private func httpClient(for tls: Pool.TLS) throws -> HTTPClient {
        let known = self.cachedHTTPClients.withLockedValue { clients -> HTTPClient? in
            guard let index = clients.firstIndex(where: { $0.tls == tls }) else { return nil }
            clients.append(clients.remove(at: index))
            return clients.last?.client
        }
        if let known { return known }
        let client = try HTTPClient(tls, eventLoop: self.eventLoop)
        self.cachedHTTPClients.withLockedValue { clients in
            clients.append((tls, client))
            if clients.count > Self.maxCachedClients { clients.removeFirst() }
        }
        return client
    }
}
