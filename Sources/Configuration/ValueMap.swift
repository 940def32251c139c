/// An entry of `maps`: a value of the request is looked up in tables, and texts have what is found as `${map:NAME}`.
package struct ValueMap: Sendable, Equatable {
    /// The key in the file.
    package var name: String
    /// What is looked up: a text with values of the request; see ``Template``.
    package var key: String
    /// The tables, in the order in which they are searched: one of each kind at most.
    package var tables: [Table]
    /// The value for what no table has; default an empty text.
    package var fallback = ""
    /// Whether capitals make no difference to `exact` and `prefix`.
    ///
    /// Default false, as in HAProxy.
    package var ignoresCase = false

    /// How the keys of a table are compared; the first that matches counts, in this order.
    package enum Kind: String, Sendable, CaseIterable {
        case exact
        /// A host, or with `*.` all below it; the longest counts.
        case hosts
        /// Networks and addresses; the smallest counts.
        case networks
        /// The text's beginning; the longest counts.
        case prefix
        /// Expressions that match any part of the text; the first counts.
        case regex
    }

    package struct Table: Sendable, Equatable {
        package var kind: Kind
        package var source: Source
    }

    package enum Source: Sendable, Equatable {
        /// In the configuration.
        case entries([Entry])
        /// In a file, which is read again when it changes.
        case file(String)
    }

    /// A key and its value.
    package struct Entry: Sendable, Equatable {
        package var key: String
        /// A text, which may have values of the request itself; see ``Template``.
        package var value: String

        package init(key: String, value: String) {
            self.key = key
            self.value = value
        }
    }
}
