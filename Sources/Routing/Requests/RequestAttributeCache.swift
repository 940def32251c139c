import HTTPWire

/// A per-request cache of the attribute values that routes read.
///
/// The cookies, query, form and JSON body are each parsed once, on first use. Must not outlive the routing call.
final class RequestAttributeCache {
    struct Parameter {
        /// The query parameter's value before percent-decoding.
        let raw: UnsafeRawBufferPointer
        /// The decoded value; nil if it has no escapes.
        private let decoded: [UInt8]?

        init(_ raw: UnsafeRawBufferPointer) {
            self.raw = raw
            let hasEscapes = QueryEncoding.hasEscapes(raw)
            self.decoded = hasEscapes ? QueryEncoding.withDecoded(raw) { Array($0) } : nil
        }

        /// Calls a closure with the decoded value.
        func withDecodedValue<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            self.decoded?.withUnsafeBytes(body) ?? body(self.raw)
        }
    }

    private let attributes: RequestAttributeIndex
    // Each array is indexed by attribute, and empty until parsed.
    private var cookies: [UnsafeRawBufferPointer?] = []
    private var parameters: [[Parameter]] = []
    private var formFields: [FormScanner.LookupResult] = []
    private var jsonValues: [JSONScanner.LookupResult] = []
    private var isForm: Bool?

    init(_ attributes: RequestAttributeIndex) {
        self.attributes = attributes
    }

    /// The value of the first cookie with the attribute's name, if any.
    func cookie(_ attributeIndex: Int, of request: RouteMatchContext) -> UnsafeRawBufferPointer? {
        if self.cookies.isEmpty { self.cookies = self.readCookies(request) }
        return self.cookies[attributeIndex]
    }

    func parameters(_ attributeIndex: Int, of request: RouteMatchContext) -> [Parameter] {
        if self.parameters.isEmpty { self.parameters = self.readQuery(request) }
        return self.parameters[attributeIndex]
    }

    func formField(_ attributeIndex: Int, in body: UnsafeRawBufferPointer, _ budget: MatchBudget)
        -> FormScanner.LookupResult
    {
        if self.formFields.isEmpty {
            self.formFields = FormScanner.values(of: self.attributes.formFields, in: body, within: budget)
        }
        return self.formFields[attributeIndex]
    }

    func jsonValue(_ attributeIndex: Int, in body: UnsafeRawBufferPointer, _ budget: MatchBudget)
        -> JSONScanner.LookupResult
    {
        if self.jsonValues.isEmpty {
            self.jsonValues = JSONScanner.values(at: self.attributes.jsonPointers, in: body, within: budget)
        }
        return self.jsonValues[attributeIndex]
    }

    /// Whether the request's Content-Type is a URL-encoded form, ignoring parameters.
    func isForm(_ request: RouteMatchContext) -> Bool {
        if let isForm = self.isForm { return isForm }
        let isForm = FormScanner.isForm(request.parser, request.bytes)
        self.isForm = isForm
        return isForm
    }

    private func readCookies(_ request: RouteMatchContext) -> [UnsafeRawBufferPointer?] {
        var found = [UnsafeRawBufferPointer?](repeating: nil, count: self.attributes.cookies.count)
        let parser = request.parser
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            let value = parser.header(index).value.slice(of: request.bytes)
            _ = request.chargeBudget(comparisons: value.count)
            var pairs = CookiePairs(value)
            while let pair = pairs.next() {
                guard let attributeIndex = self.attributes.cookies.value(of: pair.name), found[attributeIndex] == nil
                else { continue }
                found[attributeIndex] = RequestValues.unquoted(pair.value)
            }
        }
        return found
    }

    private func readQuery(_ request: RouteMatchContext) -> [[Parameter]] {
        var found = [[Parameter]](repeating: [], count: self.attributes.queryParameters.count)
        guard request.parser.request.hasQuery else { return found }
        let query = request.parser.request.query.slice(of: request.bytes)
        _ = request.chargeBudget(comparisons: query.count)
        var pairs = QueryPairs(query)
        while let pair = pairs.next() {
            let attributeIndex = QueryEncoding.withDecoded(pair.name) { self.attributes.queryParameters.value(of: $0) }
            if let attributeIndex { found[attributeIndex].append(Parameter(pair.value)) }
        }
        return found
    }
}
