import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// A configuration and the single error that it must produce.
struct ErrorCase: CustomTestStringConvertible {
    var yaml: String
    var error: String

    /// Expects the error `PATH: MESSAGE` at `LINE:COLUMN`.
    init(_ yaml: String, _ position: String, _ error: String) {
        self.yaml = yaml
        self.error = "apus.yaml:\(position): error: \(error)"
    }

    var testDescription: String { error }
}

@Suite struct ErrorMessageTests {
    @Test(arguments: structure + root + values)
    func aWrongFileIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: cluster + members)
    func aWrongClusterIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: listeners + addresses)
    func aWrongListenerIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: datagrams)
    func invalidUDPSettingsAreReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: clients + sessions)
    func invalidClientSettingsAreReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: routes + hosts)
    func aWrongRouteIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: targets + actions + bodies)
    func aWrongActionIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: pools + backends + sources + health)
    func aWrongPoolIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: streams)
    func aWrongStreamIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }

    @Test(arguments: listenerTLS + poolTLS)
    func wrongTLSIsReported(_ errorCase: ErrorCase) {
        #expect(failures(of: errorCase.yaml) == [errorCase.error])
    }
}
