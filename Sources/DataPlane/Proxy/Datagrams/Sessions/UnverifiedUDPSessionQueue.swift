/// A listener's UDP sessions with unverified source addresses, oldest first.
///
/// Source addresses can be spoofed, so only these sessions are evicted at the session limit. A client is verified once
/// it sends again after a response.
///
/// The list is intrusive and does not own the sessions, which must be removed before they are deallocated.
struct UnverifiedUDPSessionQueue {
    /// The oldest UDP session whose source address may be spoofed, which is the next to be evicted.
    private(set) unowned(unsafe) var oldest: DatagramSession?
    private unowned(unsafe) var newest: DatagramSession?

    mutating func append(_ session: DatagramSession) {
        session.isSourceAddressUnverified = true
        session.previousInUnverifiedQueue = self.newest
        if let last = self.newest { last.nextInUnverifiedQueue = session } else { self.oldest = session }
        self.newest = session
    }

    /// Removes a session if it is in the queue.
    mutating func remove(_ session: DatagramSession) {
        guard session.isSourceAddressUnverified else { return }
        session.isSourceAddressUnverified = false
        let (before, after) = (session.previousInUnverifiedQueue, session.nextInUnverifiedQueue)
        session.previousInUnverifiedQueue = nil
        session.nextInUnverifiedQueue = nil
        if let before { before.nextInUnverifiedQueue = after } else { self.oldest = after }
        if let after { after.previousInUnverifiedQueue = before } else { self.newest = before }
    }
}
