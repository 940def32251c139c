/// Records that the importer consumed a directive, so that it can report all others.
///
/// The copies of a directive share one receipt, which does not affect their equality.
final class DirectiveReceipt: Hashable {
    private(set) var isConsumed: Bool = false

    static func == (_: DirectiveReceipt, _: DirectiveReceipt) -> Bool { true }

    func hash(into _: inout Hasher) {}

    func consume() { isConsumed = true }
}

extension ImportDiagnosticCollector {
    /// Reports the directives that nothing consumed, unless they already have a diagnostic.
    func reportUnconsumed(_ directives: [ImportedRoute.SourceDirective]) {
        let known: [FilePosition: [ImportDiagnostic]] = Dictionary(grouping: recordedDiagnostics, by: \.position)
        let advice: String =
            "has no effect here after the import: if you need it, configure the listener, route or pool"
        for source in directives {
            let name: Substring = source.directive.prefix { $0 != " " }
            if known[source.position, default: []].contains(where: { $0.directive.contains(name) }) { continue }
            add(.notImported, source.directive, at: source.position, advice)
        }
    }
}
