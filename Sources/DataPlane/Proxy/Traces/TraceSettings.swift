import ApusConfiguration
import HTTPWire
import Routing
import Tracing

/// A listener's compiled tracing settings.
final class TraceSettings: Sendable {
    let sampler: SpanSampler
    /// Whether a request's span joins the trace named in its `traceparent` header.
    let continuesIncomingTraces: Bool
    /// The request header that forces sampling on or off, if any.
    private let samplingHeader: RequestHeaderLookup?

    /// Compiles the listener's tracing settings, or returns nil if tracing is disabled.
    init?(_ listener: Listener) {
        guard let sample = listener.traceSampling else { return nil }
        self.sampler = SpanSampler(ratePerMillion: sample.ratePerMillion ?? SpanSampler.rateDenominator)
        self.continuesIncomingTraces = sample.honorsTraceparent ?? true
        self.samplingHeader = sample.controlHeader.map { RequestHeaderLookup($0) }
    }

    /// Returns whether the request's sampling header forces tracing on or off, or nil if it does neither.
    func forcedSamplingDecision(of request: RequestView) -> Bool? {
        self.samplingHeader?.withFirstValue(in: request) { value in
            value.map { !["0", "false", "off", "no"].contains(String(decoding: $0, as: UTF8.self).lowercased()) }
        }
    }
}

extension Route.Path {
    /// The value of the OpenTelemetry `http.route` attribute, such as `/api/*`.
    var httpRouteAttribute: String {
        switch self {
        case .exact(let path): path
        case .prefix(let prefix): prefix.hasSuffix("/") ? "\(prefix)*" : "\(prefix)/*"
        case .startsWith(let start): start + "*"
        case .regex(let pattern): pattern
        }
    }
}
