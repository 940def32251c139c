import HTTPWire

/// Selects a pool by name for each request, using a template with map variables.
package struct DynamicPoolSelector: Sendable {
    private let text: CompiledTemplate?
    /// Pool indices, keyed by name.
    private let pools: ByteStringTable

    init(_ text: String, pools: [String]) {
        self.text = CompiledTemplate(text, for: .text)
        let pairs = pools.enumerated().map { (Array($1.utf8), $0) }
        self.pools = ByteStringTable(Dictionary(pairs, uniquingKeysWith: { first, _ in first }))
    }

    /// The pool index for a request; nil if no pool has the expanded name.
    package func index(for request: RequestView) -> Int? {
        guard let text = self.text else { return nil }
        var name: [UInt8] = []
        text.write(TemplateValues(request: request), to: &name)
        return name.withUnsafeBytes { self.pools.value(of: $0) }
    }
}
