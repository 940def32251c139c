package import ApusConfiguration
package import HTTPWire

/// The rules of a listener or a route for answers, prepared once; there is no object where neither has any.
package final class AnswerRules: Sendable {
    /// The operator's error pages; nil where there are none.
    package let pages: ErrorPages?
    /// Statuses of backends' answers that get one of the node's own texts.
    private let intercepted: [ClosedRange<Int>]
    /// Whether what a backend wrote for programs stays.
    package let sparesPrograms: Bool
    /// Nil where nothing is compressed.
    package let compression: CompressionRules?
    /// See ``Answers/Compression/level``.
    package let compressionLevel: Int
    /// How URLs in answers are rewritten; nil where that is as by default.
    package let backward: BackwardRewrite?
    /// Nil for none.
    package let changes: AnswerChanges?

    /// The rules of a listener, or of one of its routes; nil where there are none.
    ///
    /// - Parameters:
    ///   - answers: What the configuration says.
    ///   - route: The route; nil for the listener's own.
    ///   - shelf: Reads the files of pages.
    /// - Throws: ``PageFault`` for a file that cannot be used.
    package init?(_ answers: Answers, for route: Route? = nil, shelf: PageShelf) throws(PageFault) {
        self.pages = try ErrorPages(answers.pages, shelf: shelf)
        self.intercepted = answers.intercepted ?? []
        self.sparesPrograms = !answers.interceptsPrograms
        let compression = answers.compression.flatMap { $0.isOn ? $0 : nil }
        self.compression = compression.map { CompressionRules($0) }
        self.compressionLevel = compression?.level ?? 1
        self.backward = BackwardRewrite(answers.rewriteBack ?? .defaults, for: route)
        self.changes = AnswerChanges(answers.rules ?? [])
        if self.pages == nil, self.intercepted.isEmpty, self.compression == nil, self.backward == nil,
            self.changes == nil
        {
            return nil
        }
    }

    /// Whether a backend's answer of this status is replaced by one of the node's own.
    package func intercepts(_ status: Int) -> Bool { self.intercepted.contains { $0.contains(status) } }
}

extension CompressionRules {
    fileprivate init(_ compression: Answers.Compression) {
        let codings = compression.encodings.map { encoding -> ContentCoding in
            switch encoding {
            case .gzip: .gzip
            case .zstd: .zstd
            }
        }
        self.init(codings: codings, types: compression.types, sizeMin: compression.sizeMin)
    }
}

extension BackwardRewrite {
    /// The reverse of what a route rewrites; nil where no answer would change.
    fileprivate init?(_ back: Answers.RewriteBack, for route: Route?) {
        let scope: Scope =
            switch back.scope {
            case .nothing: .nothing
            case .hosts: .hosts
            case .all: .all
            }
        let changesHost = route?.rewrite.host != nil && scope != .nothing
        let changesPath = route?.rewrite.path != nil && scope == .all
        let hasTexts = !back.locations.isEmpty || !back.cookiePaths.isEmpty || !back.cookieDomains.isEmpty
        // Without an object, answers are corrected as they are by default.
        guard changesHost || changesPath || hasTexts || scope == .nothing else { return nil }
        let prefix: String? = if case .prefix(let prefix)? = route?.match.path { prefix } else { nil }
        self.init(
            scope,
            prefix: prefix,
            locations: back.locations.map { ($0.from, $0.to) },
            cookiePaths: back.cookiePaths.map { ($0.from, $0.to) },
            cookieDomains: back.cookieDomains.map { ($0.from, $0.to) }
        )
    }
}
