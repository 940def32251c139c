/// An entry of `maps`: looks up a request value in tables, and exposes the result as `${map:NAME}`.
package struct VariableMapDefinition: Sendable, Equatable {
    /// The map's name in the `maps` section.
    package var name: String
    /// The ``Template`` that produces the lookup key.
    package var keyTemplate: String
    /// The map's lookup tables in search order, at most one per match type.
    package var tables: [Table]
    /// The map's result if no entry matches; empty by default.
    package var defaultValue: String
    /// Whether the map's `exact` and `prefix` tables ignore case.
    ///
    /// Default false, as in HAProxy.
    package var ignoresCase = false

    package init(name: String, keyTemplate: String, tables: [Table], defaultValue: String = "") {
        self.name = name
        self.keyTemplate = keyTemplate
        self.tables = tables
        self.defaultValue = defaultValue
    }

    /// How a table's keys are matched; kinds are tried in this order.
    package enum Kind: String, Sendable, CaseIterable {
        case exact
        /// Host names and `*.` wildcards; the longest match wins.
        case hosts
        /// The keys are IP networks and addresses; the most specific match wins.
        case networks
        /// String prefixes; the longest match wins.
        case prefix
        /// Unanchored regexes; the first match wins.
        case regex
    }

    package struct Table: Sendable, Equatable {
        package var kind: Kind
        package var source: Source

        package init(kind: Kind, source: Source) {
            self.kind = kind
            self.source = source
        }
    }

    package enum Source: Sendable, Equatable {
        /// Map entries written directly in the configuration file.
        case entries([Entry])
        /// Entries from a file, which is reloaded when it changes.
        case file(String)
    }

    /// A key and its value.
    package struct Entry: Sendable, Equatable {
        package var key: String
        /// The map entry's result: a ``Template``, which may contain request variables.
        package var value: String

        package init(key: String, value: String) {
            self.key = key
            self.value = value
        }
    }
}
