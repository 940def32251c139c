import Logging

/// Records the warnings and errors that a node logs.
struct RecordingWarningHandler: LogHandler {
    let messages: Monitor<[String]>
    var metadata: Logger.Metadata = [:]
    var logLevel = Logger.Level.warning

    init(_ messages: Monitor<[String]>) { self.messages = messages }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { self.metadata[key] }
        set { self.metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        self.messages.update { $0.append("\(event.message) \(event.metadata ?? [:])") }
    }
}
