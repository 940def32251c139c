import ApusConfiguration
import ArgumentParser

/// A positive duration in the configuration's syntax.
struct DurationArgument: ExpressibleByArgument, Equatable {
    var duration: Duration

    init?(argument: String) {
        guard let duration = Duration(configurationText: argument), duration > .zero else { return nil }
        self.duration = duration
    }
}
