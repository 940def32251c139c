import Base
import Cluster
import Testing

@testable import Node

struct LostAddressTrackerTests {
    private let own = IPAddress(v4: 0x0A00_0001)
    private let floating = IPAddress(v4: 0x0A00_0064)
    private let start = ContinuousClock.now

    /// Returns a tracker that saw the floating address leave at the start.
    private func tracker() -> LostAddressTracker {
        var tracker = LostAddressTracker()
        tracker.update([self.own, self.floating], now: self.start)
        tracker.update([self.own], now: self.start)
        return tracker
    }

    private func lost(_ tracker: inout LostAddressTracker, after seconds: Int, isLocal: Bool? = false) -> [IPAddress] {
        Array(tracker.takeLost(now: self.start + .seconds(seconds)) { _ in isLocal })
    }

    @Test func an_address_is_lost_once_after_the_grace_period() {
        var tracker = self.tracker()
        tracker.update([self.own], now: self.start + .seconds(5))
        #expect([9, 10, 11].map { self.lost(&tracker, after: $0) } == [[], [self.floating], []])
        #expect(!tracker.hasMissingAddresses)
    }

    @Test func a_return_restarts_the_grace_period() {
        var tracker = self.tracker()
        tracker.update([self.own, self.floating], now: self.start + .seconds(5))
        #expect(!tracker.hasMissingAddresses)
        tracker.update([self.own], now: self.start + .seconds(8))
        #expect([17, 18].map { self.lost(&tracker, after: $0) } == [[], [self.floating]])
    }

    @Test func an_address_that_a_local_route_covers_is_forgotten() {
        var tracker = self.tracker()
        #expect(self.lost(&tracker, after: 10, isLocal: true) == [])
        #expect(!tracker.hasMissingAddresses)
    }

    @Test func a_failed_route_lookup_is_repeated() {
        var tracker = self.tracker()
        #expect([nil, false].map { self.lost(&tracker, after: 10, isLocal: $0) } == [[], [self.floating]])
    }

    @Test func the_kernel_reports_local_routes_for_addresses_that_no_interface_has() throws {
        let loopback = IPAddress(v4: 0x7F00_0063)
        #expect(try !#require(HostInterfaceAddress.assigned()).contains(loopback))
        #expect(NetlinkSocket.isRoutedLocally(loopback) == true)
        for text in ["203.0.113.77", "2001:db8::77"] {
            #expect(NetlinkSocket.isRoutedLocally(try #require(IPAddress(text))) == false)
        }
    }
}
