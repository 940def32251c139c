import HTTPWire

/// A per-request cache of the attribute values that routes read.
///
/// The cookies, query, form and JSON body are each parsed once, on first use. Must not outlive the routing call.
final class RequestAttributeCache {
    struct Parameter {
        /// The value as it was sent.
        let written: UnsafeRawBufferPointer
        /// The decoded value; nil if it has no escapes.
        private let decoded: [UInt8]?

        init(_ written: UnsafeRawBufferPointer) {
            self.written = written
            let hasEscapes = QueryEncoding.hasEscapes(written)
            self.decoded = hasEscapes ? QueryEncoding.withDecoded(written) { Array($0) } : nil
        }

        /// Calls a closure with the decoded value.
        func withText<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            self.decoded?.withUnsafeBytes(body) ?? body(self.written)
        }
    }

    private let places: RequestAttributeIndex
    // Each array is indexed by attribute, and empty until parsed.
    private var cookies: [UnsafeRawBufferPointer?] = []
    private var parameters: [[Parameter]] = []
    private var formFields: [FormScanner.LookupResult] = []
    private var values: [JSONScanner.LookupResult] = []
    private var isForm: Bool?

    init(_ places: RequestAttributeIndex) {
        self.places = places
    }

    /// The value of the first cookie with the attribute's name, if any.
    func cookie(_ place: Int, of request: RouteMatchContext) -> UnsafeRawBufferPointer? {
        if self.cookies.isEmpty { self.cookies = self.readCookies(request) }
        return self.cookies[place]
    }

    func parameters(_ place: Int, of request: RouteMatchContext) -> [Parameter] {
        if self.parameters.isEmpty { self.parameters = self.readQuery(request) }
        return self.parameters[place]
    }

    func formField(_ place: Int, in body: UnsafeRawBufferPointer, _ budget: MatchBudget) -> FormScanner.LookupResult {
        if self.formFields.isEmpty {
            self.formFields = FormScanner.values(of: self.places.formFields, in: body, within: budget)
        }
        return self.formFields[place]
    }

    func value(_ place: Int, in body: UnsafeRawBufferPointer, _ budget: MatchBudget) -> JSONScanner.LookupResult {
        if self.values.isEmpty {
            self.values = JSONScanner.values(at: self.places.pointers, in: body, within: budget)
        }
        return self.values[place]
    }

    /// Whether the request's Content-Type is a URL-encoded form, ignoring parameters.
    func isForm(_ request: RouteMatchContext) -> Bool {
        if let isForm = self.isForm { return isForm }
        let isForm = FormScanner.isForm(request.parser, request.bytes)
        self.isForm = isForm
        return isForm
    }

    private func readCookies(_ request: RouteMatchContext) -> [UnsafeRawBufferPointer?] {
        var found = [UnsafeRawBufferPointer?](repeating: nil, count: self.places.cookies.count)
        let parser = request.parser
        for index in 0..<parser.fieldCount where parser.field(index).known == .cookie {
            let value = parser.field(index).value.slice(of: request.bytes)
            _ = request.allowsLook(at: value.count)
            var pairs = CookiePairs(value)
            while let pair = pairs.next() {
                guard let place = self.places.cookies.value(of: pair.name), found[place] == nil else { continue }
                found[place] = RequestValues.unquoted(pair.value)
            }
        }
        return found
    }

    private func readQuery(_ request: RouteMatchContext) -> [[Parameter]] {
        var found = [[Parameter]](repeating: [], count: self.places.parameters.count)
        guard request.parser.request.hasQuery else { return found }
        let query = request.parser.request.query.slice(of: request.bytes)
        _ = request.allowsLook(at: query.count)
        var pairs = QueryPairs(query)
        while let pair = pairs.next() {
            let place = QueryEncoding.withDecoded(pair.name) { self.places.parameters.value(of: $0) }
            if let place { found[place].append(Parameter(pair.value)) }
        }
        return found
    }
}
