import HTTPWire

/// Selects a pool by name for each request, using a template with map variables.
package struct DynamicPoolSelector: Sendable {
    private let template: CompiledTemplate?
    /// Pool indices, keyed by name.
    private let pools: ByteStringTable

    init(_ template: String, pools: [String]) {
        self.template = CompiledTemplate(template, for: .text)
        let pairs = pools.enumerated().map { (Array($1.utf8), $0) }
        self.pools = ByteStringTable(Dictionary(pairs, uniquingKeysWith: { first, _ in first }))
    }

    /// The pool index for a request; nil if no pool has the expanded name.
    package func index(for request: RequestView) -> Int? {
        guard let template = self.template else { return nil }
        var name: [UInt8] = []
        template.write(TemplateValues(request: request), to: &name)
        return name.withUnsafeBytes { self.pools.value(of: $0) }
    }
}
