import HTTPWire

/// Selects a pool by name for each request, using a template with map variables.
package struct DynamicPoolSelector: Sendable {
    private let poolNameTemplate: CompiledTemplate?
    /// Pool indices, keyed by name.
    private let poolIndicesByName: ByteStringTable

    init(_ template: String, poolIndicesByName: [String?]) {
        self.poolNameTemplate = CompiledTemplate(template, for: .text)
        let pairs = poolIndicesByName.enumerated().compactMap { index, name in name.map { (Array($0.utf8), index) } }
        self.poolIndicesByName = ByteStringTable(Dictionary(pairs, uniquingKeysWith: { first, _ in first }))
    }

    /// The pool index for a request; nil if no pool has the expanded name.
    package func poolIndex(for request: RequestView) -> Int? {
        guard let template = self.poolNameTemplate else { return nil }
        var name: [UInt8] = []
        template.write(using: TemplateVariableResolver(request: request), to: &name)
        return name.withUnsafeBytes { self.poolIndicesByName.value(of: $0) }
    }
}
