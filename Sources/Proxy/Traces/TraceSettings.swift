import ApusConfiguration
import HTTPWire
import Routing
import Tracing

/// How the requests of a listener are traced, prepared once.
final class TraceSettings: Sendable {
    let sampler: SpanSampler
    /// Whether the traces of clients go on here.
    let followsParents: Bool
    /// The field by which requests say whether they are sampled; nil for none.
    private let header: RequestField?

    /// Nil for a listener whose requests have no spans.
    init?(_ listener: Listener) {
        guard let sample = listener.sample else { return nil }
        self.sampler = SpanSampler(share: sample.share ?? SpanSampler.whole)
        self.followsParents = sample.followsParents ?? true
        self.header = sample.header.map { RequestField($0) }
    }

    /// Whether a request asks to be sampled, or not to be; nil for one that says nothing of it.
    func wish(of request: RequestView) -> Bool? {
        self.header?.withFirst(in: request) { value in
            value.map { !["0", "false", "off", "no"].contains(String(decoding: $0, as: UTF8.self).lowercased()) }
        }
    }
}

extension Route.Path {
    /// What spans call the paths that it matches, such as `/api/*`.
    var label: String {
        switch self {
        case .exact(let path): path
        case .prefix(let prefix): prefix.hasSuffix("/") ? "\(prefix)*" : "\(prefix)/*"
        case .regex(let pattern): pattern
        }
    }
}
