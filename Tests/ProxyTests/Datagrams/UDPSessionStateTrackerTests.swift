import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct UDPSessionStateTrackerTests {
    @Test func session_completes_after_the_expected_responses() {
        var progress = UDPSessionStateTracker(responsesPerRequest: 2)
        progress.recordClientDatagrams(1, now: 0)
        #expect(progress.outstandingResponses == 2 && !progress.hasAllExpectedResponses)
        progress.recordBackendDatagrams(1)
        progress.recordClientDatagrams(1, now: 0)
        #expect(progress.outstandingResponses == 3)
        progress.recordBackendDatagrams(3)
        #expect(progress.hasAllExpectedResponses)
        // More responses than expected.
        progress.recordBackendDatagrams(1)
        #expect(progress.outstandingResponses == 0)
    }

    @Test func session_without_a_response_count_ends_only_when_idle() {
        var progress = UDPSessionStateTracker(responsesPerRequest: nil)
        progress.recordClientDatagrams(1, now: 0)
        progress.recordBackendDatagrams(5)
        #expect(progress.outstandingResponses == nil && !progress.hasAllExpectedResponses)
    }

    @Test func session_with_zero_responses_completes_immediately() {
        var progress = UDPSessionStateTracker(responsesPerRequest: 0)
        progress.recordClientDatagrams(1, now: 0)
        #expect(progress.hasAllExpectedResponses)
    }

    @Test func client_is_verified_when_it_sends_after_a_response() {
        var progress = UDPSessionStateTracker(responsesPerRequest: nil)
        progress.recordClientDatagrams(1, now: 0)
        progress.recordClientDatagrams(1, now: 0)
        #expect(!progress.isSourceAddressVerified)
        progress.recordBackendDatagrams(1)
        #expect(!progress.isSourceAddressVerified)
        progress.recordClientDatagrams(1, now: 0)
        #expect(progress.isSourceAddressVerified)
    }

    @Test func backend_is_silent_only_while_the_client_waits() {
        var progress = UDPSessionStateTracker(responsesPerRequest: nil)
        let second: UInt64 = 1_000_000_000
        #expect(!progress.isBackendSilent(now: 100 * second))
        progress.recordClientDatagrams(1, now: 100 * second)
        progress.recordClientDatagrams(1, now: 102 * second)
        #expect(!progress.isBackendSilent(now: 102 * second))
        #expect(progress.isBackendSilent(now: 103 * second))
        // An idle client does not make the backend silent.
        progress.recordBackendDatagrams(1)
        #expect(!progress.isBackendSilent(now: 200 * second))
        progress.recordClientDatagrams(1, now: 200 * second)
        progress.resetResponseTimer()
        #expect(!progress.isBackendSilent(now: 300 * second))
    }
}
