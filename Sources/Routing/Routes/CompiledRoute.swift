import ApusConfiguration
import Base
import HTTPWire

/// A route with its conditions in the form a request is compared with: bytes and compiled expressions.
///
/// A class, so that looking at one counts one reference and not one for each condition. Nothing changes after `init`.
final class CompiledRoute: @unchecked Sendable {
    /// A condition on one header field or cookie.
    struct ValueCondition: Sendable {
        enum Place: Sendable {
            case header(RequestField)
            /// By its number in ``RequestPlaces``.
            case cookie(Int)
            case map(CompiledTemplate)
        }

        enum Test: Sendable {
            case exact([UInt8])
            case prefix([UInt8])
            case regex(RegularExpression)
            case present(Bool)
        }

        let place: Place
        let test: Test
    }

    enum PathTest: Sendable {
        case any
        case exact([UInt8])
        /// Without a final `/`; empty for the prefix `/`.
        case prefix([UInt8])
        case regex(RegularExpression)
    }

    let target: RouteTarget
    let place: RoutePlace
    /// Clients that the route does not apply to: those with TLS where true, those without where false; nil for none.
    ///
    /// A client that is redirected to the scheme it has used already would be redirected for ever.
    let sparesSecure: Bool?
    /// Nil for every client.
    @Boxed private(set) var client: ClientCondition?
    let path: PathTest
    /// Names of methods; empty for all.
    let methods: [[UInt8]]
    let values: [ValueCondition]
    let query: [QueryCondition]
    /// The pool that a text names, which there must be; nil for none.
    @Boxed private(set) var pool: NamedPool?
    /// Names of the fields that say who the client is, and that are known only once the route is found.
    let provenNames: FieldNames
    /// Looked at when all else matches; nil for none.
    @Boxed private(set) var body: BodyCondition?

    /// Compiles the route at `place` that leads to `target`; `places` is given the parts of requests that it looks at.
    init(_ route: Route, at place: RoutePlace, target: RouteTarget, places: inout PlaceBook) throws {
        self.target = target
        self.place = place
        self.sparesSecure = route.schemeItLeadsTo.map { $0 == "https" }
        self.body = try route.match.body.map { try BodyCondition($0, &places) }
        self.client = route.match.client.map { ClientCondition($0) }
        self.path =
            switch route.match.path {
            case nil: .any
            case .exact(let path): .exact(RequestPath.compared(path))
            case .prefix(let prefix): .prefix(RequestPath.comparedPrefix(prefix))
            case .regex(let pattern): .regex(try .shared(pattern))
            }
        self.methods = route.match.methods.map { Array($0.utf8) }
        self.values =
            try route.match.headers.map { try Self.condition(.header(RequestField($0.name)), $0.value) }
            + route.match.cookies.map { try Self.condition(.cookie(places.cookie($0.name)), $0.value) }
            + route.match.maps.compactMap { condition in
                try CompiledTemplate("${map:\(condition.name)}", for: .text)
                    .map { try Self.condition(.map($0), condition.value) }
            }
        self.pool = if case .named(let text, let pools) = route.target { NamedPool(text, pools: pools) } else { nil }
        self.provenNames = FieldNames(route.authentication?.identityHeaders ?? [])
        self.query = try route.match.query.map { try QueryCondition($0, &places) }
    }

    private static func condition(_ place: ValueCondition.Place, _ value: Route.Value) throws -> ValueCondition {
        let test: ValueCondition.Test =
            switch value {
            case .exact(let text): .exact(Array(text.utf8))
            case .prefix(let text): .prefix(Array(text.utf8))
            case .regex(let pattern): .regex(try .shared(pattern))
            case .present(let wanted): .present(wanted)
            }
        return ValueCondition(place: place, test: test)
    }

    /// Whether all conditions but those on host and body hold.
    func matches(_ request: RoutedRequest) -> Bool {
        self.matchesPath(request) && self.matchesRest(request)
    }

    /// The target of a route whose other conditions hold; nil when the body does not match.
    func find(_ request: RoutedRequest) -> FoundRoute? {
        guard let condition = self.body else { return FoundRoute(target: self.target, place: self.place) }
        switch condition.verdict(request) {
        case .matches: return FoundRoute(target: self.target, place: self.place)
        case .fails: return nil
        case .unknown: return FoundRoute(target: .body)
        }
    }

    /// Whether the conditions other than host, path and body hold.
    private func matchesRest(_ request: RoutedRequest) -> Bool {
        if let client = self.client, !client.matches(request.client.address) { return false }
        if !self.methods.isEmpty {
            let method = request.parser.request.methodName.slice(of: request.bytes)
            guard self.methods.contains(where: { $0.isEqual(to: method) }) else { return false }
        }
        return self.values.allSatisfy { $0.matches(request) } && self.query.allSatisfy { $0.matches(request) }
            && self.mayNamePool(for: request.view)
    }

    /// Whether a text that is to name a pool does so, or may do so when it is known who the client is.
    private func mayNamePool(for request: RequestView) -> Bool {
        guard let pool = self.pool, pool.index(for: request) == nil else { return true }
        return request.proven?.isAsked(for: self.provenNames) { _ = pool.index(for: request) } == true
    }

    private func matchesPath(_ request: RoutedRequest) -> Bool {
        let path = request.path
        return switch self.path {
        case .any: true
        case .exact(let wanted): wanted.isEqual(to: path)
        case .prefix(let prefix):
            prefix.isPrefix(of: path) && (path.count == prefix.count || path[prefix.count] == UInt8(ascii: "/"))
                && !path.isEmpty
        case .regex(let expression): expression.matches(path, inHeadOf: request)
        }
    }
}

extension CompiledRoute.ValueCondition {
    /// Whether the request's value matches.
    ///
    /// A field that occurs several times is compared occurrence by occurrence.
    func matches(_ request: RoutedRequest) -> Bool {
        switch self.place {
        case .header(let field):
            guard request.allowsLook(at: request.parser.fieldCount) else { return false }
            var isPresent = false
            let isMatch = field.contains(in: request.view) { value in
                isPresent = true
                return self.matches(value, request)
            }
            return isMatch || (!isPresent && self.matches(nil, request))
        case .cookie(let place):
            return request.allowsLook(at: 1) && self.matches(request.reading.cookie(place, of: request), request)
        case .map(let template):
            var text: [UInt8] = []
            template.write(TemplateValues(request: request.view), to: &text)
            return text.withUnsafeBytes { self.matches($0.isEmpty ? nil : $0, request) }
        }
    }

    private func matches(_ value: UnsafeRawBufferPointer?, _ request: RoutedRequest) -> Bool {
        guard let value else {
            if case .present(false) = self.test { return true }
            return false
        }
        return switch self.test {
        case .exact(let wanted): wanted.isEqual(to: value)
        case .prefix(let prefix): prefix.isPrefix(of: value)
        case .regex(let expression): expression.matches(value, inHeadOf: request)
        case .present(let wanted): wanted
        }
    }
}

extension RegularExpression {
    /// Whether a value of a request's head matches; where that would cost too much to tell, the request is to be refused.
    func matches(_ value: UnsafeRawBufferPointer, inHeadOf request: RoutedRequest) -> Bool {
        guard let isMatch = self.matches(value, within: request.budget) else {
            request.budget.leavesHeadUnclear = true
            return false
        }
        return isMatch
    }
}
