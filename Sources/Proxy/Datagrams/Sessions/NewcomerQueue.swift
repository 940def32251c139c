/// The sessions of one listener whose clients have not proven themselves, oldest first.
///
/// Source addresses of datagrams can be spoofed. So where the session limit is reached, a new client replaces another one, and
/// never one that has sent again after an answer, which proves its address.
///
/// A linked list through the sessions, which are owned elsewhere and leave it before they go away.
struct NewcomerQueue {
    /// The oldest session, which is replaced next.
    private(set) unowned(unsafe) var first: DatagramSession?
    private unowned(unsafe) var last: DatagramSession?

    mutating func append(_ session: DatagramSession) {
        session.isNewcomer = true
        session.newcomerBefore = self.last
        if let last = self.last { last.newcomerAfter = session } else { self.first = session }
        self.last = session
    }

    /// Takes a session out; one that is not in it stays as it is.
    mutating func remove(_ session: DatagramSession) {
        guard session.isNewcomer else { return }
        session.isNewcomer = false
        let (before, after) = (session.newcomerBefore, session.newcomerAfter)
        session.newcomerBefore = nil
        session.newcomerAfter = nil
        if let before { before.newcomerAfter = after } else { self.first = after }
        if let after { after.newcomerBefore = before } else { self.last = before }
    }
}
