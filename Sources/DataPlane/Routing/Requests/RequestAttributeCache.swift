import HTTPWire

/// A per-request cache of the attribute values that routes read.
///
/// The cookies, query, form and JSON body are each parsed once, on first use. Must not outlive the routing call.
final class RequestAttributeCache {
    struct Parameter {
        /// The query parameter's value before percent-decoding.
        let raw: UnsafeRawBufferPointer
        /// The percent-decoded query parameter value; nil if it has no escapes.
        private let decoded: [UInt8]?

        init(_ raw: UnsafeRawBufferPointer) {
            self.raw = raw
            let hasEscapes = QueryEncoding.hasEscapes(raw)
            self.decoded = hasEscapes ? QueryEncoding.withDecoded(raw) { Array($0) } : nil
        }

        /// Calls `body` with the query parameter's percent-decoded value.
        func withDecodedValue<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            self.decoded?.withUnsafeBytes(body) ?? body(self.raw)
        }
    }

    let attributes: RequestAttributesUsedByRoutes
    // The parsed values of the cookies, query parameters and body fields that the routes read. Each array is filled on first use.
    private var cookies: [UnsafeRawBufferPointer?] = []
    private var queryValuesByAttributeIndex: [[Parameter]] = []
    private var formFields: [URLEncodedFormScanner.LookupResult] = []
    private var jsonValues: [JSONScanner.LookupResult] = []
    private var isURLEncodedForm: Bool?

    init(_ attributes: RequestAttributesUsedByRoutes) {
        self.attributes = attributes
    }

    /// The value of the first cookie with the attribute's name, if any.
    func cookie(_ attributeIndex: Int, of request: RouteMatchContext) -> UnsafeRawBufferPointer? {
        if self.cookies.isEmpty { self.cookies = self.readCookies(request) }
        return self.cookies[attributeIndex]
    }

    func queryValues(_ attributeIndex: Int, of request: RouteMatchContext) -> [Parameter] {
        if self.queryValuesByAttributeIndex.isEmpty {
            self.queryValuesByAttributeIndex = self.parseQueryParameters(request)
        }
        return self.queryValuesByAttributeIndex[attributeIndex]
    }

    func formField(_ attributeIndex: Int, in body: UnsafeRawBufferPointer, _ budget: RuleMatchingCPUBudget)
        -> URLEncodedFormScanner.LookupResult
    {
        if self.formFields.isEmpty {
            self.formFields = URLEncodedFormScanner.lookUpFields(
                named: self.attributes.formFields,
                in: body,
                within: budget
            )
        }
        return self.formFields[attributeIndex]
    }

    func jsonValue(_ attributeIndex: Int, in body: UnsafeRawBufferPointer, _ budget: RuleMatchingCPUBudget)
        -> JSONScanner.LookupResult
    {
        if self.jsonValues.isEmpty {
            self.jsonValues = JSONScanner.lookUpPointers(self.attributes.jsonPointers, in: body, within: budget)
        }
        return self.jsonValues[attributeIndex]
    }

    /// Whether the request's Content-Type is a URL-encoded form, ignoring parameters.
    func isURLEncodedForm(_ request: RouteMatchContext) -> Bool {
        if let isURLEncodedForm = self.isURLEncodedForm { return isURLEncodedForm }
        let isURLEncodedForm = URLEncodedFormScanner.hasFormContentType(request.parser, request.headBytes)
        self.isURLEncodedForm = isURLEncodedForm
        return isURLEncodedForm
    }

    private func readCookies(_ request: RouteMatchContext) -> [UnsafeRawBufferPointer?] {
        var found = [UnsafeRawBufferPointer?](repeating: nil, count: self.attributes.cookies.count)
        let parser = request.parser
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            let value = parser.header(index).value.slice(of: request.headBytes)
            _ = request.tryChargeCPUBudget(comparisons: value.count)
            var pairs = CookiePairs(value)
            while let pair = pairs.next() {
                guard let attributeIndex = self.attributes.cookies.value(of: pair.name), found[attributeIndex] == nil
                else { continue }
                found[attributeIndex] = RequestValueLookup.unquoted(pair.value)
            }
        }
        return found
    }

    private func parseQueryParameters(_ request: RouteMatchContext) -> [[Parameter]] {
        var found = [[Parameter]](repeating: [], count: self.attributes.queryParameters.count)
        guard request.parser.request.hasQuery else { return found }
        let query = request.parser.request.query.slice(of: request.headBytes)
        _ = request.tryChargeCPUBudget(comparisons: query.count)
        var pairs = QueryPairs(query)
        while let pair = pairs.next() {
            let attributeIndex = QueryEncoding.withDecoded(pair.name) { self.attributes.queryParameters.value(of: $0) }
            if let attributeIndex { found[attributeIndex].append(Parameter(pair.value)) }
        }
        return found
    }
}
