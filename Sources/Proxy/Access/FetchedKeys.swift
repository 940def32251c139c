import Access
import Backends
import Certificates
import HTTPWire
import NIOConcurrencyHelpers

/// JWT verification keys fetched from a JWKS URL.
///
/// The keys are refreshed periodically, and sooner when a token names an unknown key.
final class RemoteJWKS: Sendable {
    private struct State {
        var present: AuthFile<JWKSet>.Snapshot?
        /// The `ETag` of the current keys.
        var tag: String?
        var asked: ContinuousClock.Instant?
        /// Whether the last fetch failed or a token named an unknown key.
        var isWanting = true
        var hasFailed = false
    }

    /// The refresh interval: `long` normally, `short` while keys are missing.
    private static let intervals = (long: Duration.seconds(300), short: Duration.seconds(10))

    let url: String
    private let address: HTTPURL
    private let state = NIOLockedValueBox(State())

    /// Validates the URL without fetching it.
    init(_ url: String) throws(TLSFileError) {
        guard let address = HTTPURL(url) else { throw TLSFileError(url, "is not an http or https URL") }
        self.url = url
        self.address = address
    }

    /// The keys; nil until they have been fetched once.
    var present: AuthFile<JWKSet>.Snapshot? { self.state.withLockedValue { $0.present } }

    /// Schedules an early refresh because a token named an unknown key.
    func noteMissing() { self.state.withLockedValue { $0.isWanting = true } }

    /// Fetches the keys if a refresh is due.
    func refresh(by client: HTTPClient) async -> FileChange {
        let (isDue, tag) = self.state.withLockedValue { state -> (Bool, String?) in
            let now = ContinuousClock.now
            let interval = state.isWanting ? Self.intervals.short : Self.intervals.long
            if let asked = state.asked, now - asked < interval { return (false, nil) }
            state.asked = now
            return (true, state.tag)
        }
        guard isDue else { return .none }
        do throws(HTTPClient.Failure) {
            let fields = tag.map { [(name: "If-None-Match", value: $0)] } ?? []
            let answer = try await client.send(HTTPClient.Request(self.address, fields: fields, timeout: .seconds(10)))
            return try self.take(answer)
        } catch {
            return self.state.withLockedValue { state in
                let isNews = !state.hasFailed
                (state.hasFailed, state.isWanting) = (true, true)
                return isNews ? .refused("\(URLRedactor.text(self.url)): \(error.text)") : .none
            }
        }
    }

    private func take(_ answer: HTTPClient.Response) throws(HTTPClient.Failure) -> FileChange {
        var keys: JWKSet?
        switch answer.status {
        case 200:
            do throws(JWKSet.Fault) {
                keys = try JWKSet(document: answer.body)
            } catch {
                throw HTTPClient.Failure(text: error.text)
            }
        case 304: break
        default: throw HTTPClient.Failure(text: "returned status \(answer.status)")
        }
        let new = keys
        return self.state.withLockedValue { state in
            (state.hasFailed, state.isWanting) = (false, false)
            guard let new else { return .none }
            state.tag = answer["etag"]
            guard state.present?.content != new else { return .none }
            state.present = AuthFile.Snapshot(content: new, generation: .random(in: 0 ... .max))
            return .taken
        }
    }
}
