/// The error thrown for an invalid configuration.
package struct InvalidConfigurationError: Error, Sendable, Equatable {
    /// One or more error messages, as `apus check` prints them.
    package var messages: [String]

    package init(_ lines: [String]) {
        self.messages = lines
    }
}
