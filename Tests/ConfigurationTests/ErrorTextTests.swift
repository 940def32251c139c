import Testing

@testable import ApusConfiguration

/// A configuration and the single error that it must produce.
struct ErrorCase: CustomTestStringConvertible {
    var yaml: String
    var error: String

    /// Expects the error `PATH: MESSAGE` at `LINE:COLUMN`.
    init(_ yaml: String, _ place: String, _ error: String) {
        self.yaml = yaml
        self.error = "apus.yaml:\(place): error: \(error)"
    }

    var testDescription: String { error }
}

@Suite struct ErrorMessageTests {
    @Test(arguments: structure + root + values)
    func aWrongFileIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: cluster + members)
    func aWrongClusterIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: listeners + addresses)
    func aWrongListenerIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: datagrams)
    func aWrongWordAboutDatagramsIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: clients + sessions)
    func aWrongWordAboutClientsIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: routes + hosts)
    func aWrongRouteIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: targets + actions + bodies)
    func aWrongActionIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: pools + backends + sources + health)
    func aWrongPoolIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: streams)
    func aWrongStreamIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }

    @Test(arguments: listenerTLS + poolTLS)
    func wrongTLSIsTold(_ fault: ErrorCase) {
        #expect(failures(of: fault.yaml) == [fault.error])
    }
}
