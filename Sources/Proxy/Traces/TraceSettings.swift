import ApusConfiguration
import HTTPWire
import Routing
import Tracing

/// A listener's compiled tracing settings.
final class TraceSettings: Sendable {
    let sampler: SpanSampler
    /// Whether incoming trace contexts are continued.
    let followsParents: Bool
    /// The request header that forces sampling on or off, if any.
    private let samplingHeader: RequestHeaderLookup?

    /// Compiles the listener's tracing settings, or returns nil if tracing is disabled.
    init?(_ listener: Listener) {
        guard let sample = listener.sample else { return nil }
        self.sampler = SpanSampler(share: sample.ratePerMillion ?? SpanSampler.rateScale)
        self.followsParents = sample.followsParents ?? true
        self.samplingHeader = sample.header.map { RequestHeaderLookup($0) }
    }

    /// Returns the request's sampling preference, or nil if it has none.
    func samplingPreference(of request: RequestView) -> Bool? {
        self.samplingHeader?.withFirstValue(in: request) { value in
            value.map { !["0", "false", "off", "no"].contains(String(decoding: $0, as: UTF8.self).lowercased()) }
        }
    }
}

extension Route.Path {
    /// The `http.route` value, such as `/api/*`.
    var label: String {
        switch self {
        case .exact(let path): path
        case .prefix(let prefix): prefix.hasSuffix("/") ? "\(prefix)*" : "\(prefix)/*"
        case .regex(let pattern): pattern
        }
    }
}
