import Testing

@testable import Import

/// Expects a text in an import's configuration or report, in which any white space counts as one blank.
func expect(_ text: String, in imported: Imported) {
    let output: String = (imported.yaml + imported.outcome.diagnostics.reportLines.joined()).split(
        whereSeparator: \.isWhitespace
    ).joined(separator: " ")
    #expect(output.contains(text))
}
