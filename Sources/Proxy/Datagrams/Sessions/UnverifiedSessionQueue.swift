/// A listener's UDP sessions with unverified source addresses, oldest first.
///
/// Source addresses can be spoofed, so only these sessions are evicted at the session limit. A client is verified once
/// it sends again after a response.
///
/// The list is intrusive and does not own the sessions, which must be removed before they are deallocated.
struct UnverifiedSessionQueue {
    /// The oldest unverified session, which is the next to be evicted.
    private(set) unowned(unsafe) var first: DatagramSession?
    private unowned(unsafe) var last: DatagramSession?

    mutating func append(_ session: DatagramSession) {
        session.isUnverified = true
        session.previousUnverified = self.last
        if let last = self.last { last.nextUnverified = session } else { self.first = session }
        self.last = session
    }

    /// Removes a session if it is in the queue.
    mutating func remove(_ session: DatagramSession) {
        guard session.isUnverified else { return }
        session.isUnverified = false
        let (before, after) = (session.previousUnverified, session.nextUnverified)
        session.previousUnverified = nil
        session.nextUnverified = nil
        if let before { before.nextUnverified = after } else { self.first = after }
        if let after { after.previousUnverified = before } else { self.last = before }
    }
}
