/// An entry of `maps`: looks up a request value in tables, and exposes the result as `${map:NAME}`.
package struct ValueMap: Sendable, Equatable {
    /// The map's key in `maps`.
    package var name: String
    /// The ``Template`` that produces the lookup key.
    package var key: String
    /// The tables, in the order in which they are searched: one of each kind at most.
    package var tables: [Table]
    /// The result if nothing matches; empty by default.
    package var fallback = ""
    /// Whether `exact` and `prefix` ignore case.
    ///
    /// Default false, as in HAProxy.
    package var ignoresCase = false

    /// How a table's keys are matched; kinds are tried in this order.
    package enum Kind: String, Sendable, CaseIterable {
        case exact
        /// Host names and `*.` wildcards; the longest match wins.
        case hosts
        /// Networks and addresses; the most specific match wins.
        case networks
        /// String prefixes; the longest match wins.
        case prefix
        /// Unanchored regexes; the first match wins.
        case regex
    }

    package struct Table: Sendable, Equatable {
        package var kind: Kind
        package var source: Source
    }

    package enum Source: Sendable, Equatable {
        /// Inline entries.
        case entries([Entry])
        /// Entries from a file, which is reloaded when it changes.
        case file(String)
    }

    /// A key and its value.
    package struct Entry: Sendable, Equatable {
        package var key: String
        /// A ``Template``, which may contain request variables.
        package var value: String

        package init(key: String, value: String) {
            self.key = key
            self.value = value
        }
    }
}
