/// The time of a step: a monotonic time for intervals, and a wall clock for what must survive restarts.
package struct GossipMoment: Sendable, Equatable {
    /// Time since an arbitrary origin; never goes back.
    package var monotonic: Duration
    /// Milliseconds since 1970; may jump either way.
    package var wallMilliseconds: UInt64

    package init(monotonic: Duration, wallMilliseconds: UInt64) {
        self.monotonic = monotonic
        self.wallMilliseconds = wallMilliseconds
    }
}

/// What happens to the gossip machine.
package enum GossipEvent: Sendable {
    /// The node starts: it asks the seeds for the cluster's state, and knows no other members yet.
    case start(seeds: [PeerAddress])
    /// The seeds were looked up again; these replace the former ones, while members found through those stay known.
    case seeds([PeerAddress])
    /// The time asked for by ``GossipEffect/wake(at:)`` has come; too early or too late does no harm.
    case timer
    /// A packet's payload came; it was authentic, and not seen before, unless the cluster is insecure.
    case packet(payload: [UInt8], sender: MemberIdentity, source: PeerAddress)
    /// The kernel refused to send to this address, which suggests a fault of this node rather than of the member.
    case sendFailed(to: PeerAddress)
    /// A transfer or stream probe asked for by ``GossipEffect/exchange(id:to:request:)`` ended: the other's answer, and
    /// who gave it, or nil when it could not be reached or did not answer in time.
    case exchangeEnded(id: UInt64, answer: [UInt8]?, sender: MemberIdentity?)
    case facts(NodeFacts)
    /// The addresses at which others reach this node now; the first is the only one that members of earlier releases use.
    case addresses([PeerAddress])
    /// This node's complete load now; given every gossip interval, which is when it is sent.
    case load(LoadReport)
    /// This node's complete opinions now; given when one changed and at least every second.
    case opinions([Opinion])
    /// An operator decided on this node; nil takes an earlier decision back.
    case decide(Decision.Subject, value: UInt32?, expiry: UInt64?)
    /// Decisions that this node saved before its restart, to be shared with the cluster again.
    case restored([Decision])
    /// An operator says that a member which is dead or has left will not come back.
    case forget(String)
    /// An operator asks which members reach which.
    case surveyPaths
    /// This node's name servers do not resolve a name; other members are asked whether theirs do.
    case findName(NameList.Question)
    /// The hash of this node's certificates; from the first one on, the node takes part in sharing certificates.
    case certificates(digest: UInt64)
    /// Ask the member of this name for its certificates.
    case askForCertificates(of: String, question: [UInt8])
    /// The node is about to end: tell the others that it leaves.
    case leave
}

/// What the gossip machine wants done.
package enum GossipEffect: Sendable, Equatable {
    /// Seal the payload and send it as one UDP packet.
    case send(payload: [UInt8], to: PeerAddress)
    /// Open a TCP connection, send the sealed request as one frame, and report the one frame of the answer by
    /// ``GossipEvent/exchangeEnded(id:answer:sender:)``, or that there was none within ``GossipSettings/exchangeTimeout``.
    case exchange(id: UInt64, to: PeerAddress, request: [UInt8])
    /// Give a ``GossipEvent/timer`` at this monotonic time; replaces the one asked for before.
    case wake(at: Duration)
    /// The view changed: publish this one.
    case publish(ClusterView)
    /// Another member's load; contains only the backends and pools that the packet named.
    case load(from: MemberIdentity, LoadReport)
    /// Another member's opinions; contains only the backends that the packet named.
    case opinions(from: MemberIdentity, [Opinion])
    /// This member is dead, has left or was replaced by a later process: its load and opinions are void.
    case gone(MemberIdentity)
    /// The decisions to keep across restarts changed: all of them, those taken back included.
    case keep([Decision])
    /// The cluster's state was fetched from a member for the first time.
    case joined
    /// No other node was found at any seed; the machine keeps looking.
    case alone
    /// Another living node has this node's name, and started later or in the same millisecond: one of them needs another name or
    /// epoch, and an operator must know.
    case nameTaken(by: MemberIdentity, at: PeerAddress)
    /// The cluster remembers this node's name with a later epoch, and no living node has it: the wall clock was set back between
    /// two starts. The others ignore this machine's packets; start a new one with an epoch after that one.
    case outlived(by: MemberIdentity)
    /// Which members reach which, as ``GossipEvent/surveyPaths`` asked.
    case surveyed(PathFindings)
    /// What members' name servers resolve a name to, as ``GossipEvent/findName(_:)`` asked; nil when none of them knows.
    case found(NameList.Question, NameList?)
    /// Another member announces the hash of its certificates.
    case certificateDigest(UInt64, of: MemberIdentity)
    /// The answer to ``GossipEvent/askForCertificates(of:question:)``; nil when the member did not answer.
    case certificates([UInt8]?, of: String)
    /// Something an operator may act on; already rate-limited.
    case note(GossipNote)
}

/// What an operator may want to read in the log.
package enum GossipNote: Sendable, Equatable {
    /// A member came up or came back.
    case memberUp(MemberIdentity)
    case memberSuspect(MemberIdentity, accuser: String)
    case memberDead(MemberIdentity)
    /// A member announced that it leaves.
    case memberLeft(MemberIdentity)
    /// This node was suspected or declared dead, and refutes that.
    case refuted(accuser: String)
    /// UDP does not reach a member, TCP does.
    case tcpOnly(MemberIdentity)
    /// Members answer this node's packets, but packets that they send on their own do not arrive at the address that it
    /// advertises.
    case unreached(at: PeerAddress)
    /// A kind of traffic does not get through between this node and a member; `isEverywhere`: whether all members are affected.
    case blocked(LinkFault, with: MemberIdentity, isEverywhere: Bool)
    /// A fault reported by ``blocked(_:with:isEverywhere:)`` has ended.
    case unblocked(LinkFault, with: MemberIdentity)
    /// A member reports that its TCP connections to this node fail.
    case closed(to: MemberIdentity)
    /// This node and a member hear nothing of each other, though others reach both.
    case parted(from: MemberIdentity)
    /// That has ended.
    case reunited(with: MemberIdentity)
    /// A payload is authentic but invalid: it has another version, or the sender has a defect.
    case malformed(sender: MemberIdentity)
    /// A limit was reached, and something was left out.
    case limitReached(String)
}
