/// Numbers for the features of the gossip protocol: a member that states a number supports it and all below it.
///
/// A member sends its number with its load and with each transfer, in a field that earlier releases do not read. A new kind of
/// message takes the next number here. Earlier releases skip it, so whoever needs everybody to act on it first asks for
/// ``ClusterView/commonProtocol``.
package enum GossipProtocol {
    /// Messages 0 to 14; also holds for members that state no number.
    package static let first: UInt8 = 1
    /// The number of this release: 2 adds the number itself, 3 the question which members one reaches, 4 the backends that
    /// operators added and removed, 5 the question what a host name resolves to, 6 the sharing of certificates, and questions
    /// between the members' programs, 7 such questions with a topic.
    package static let own: UInt8 = 7
    /// From this number on a member answers which members it reaches.
    static let paths: UInt8 = 3
    /// From this number on a member supports ``Decision/Kind/addition``, and is sent them.
    package static let additions: UInt8 = 4
    /// From this number on a member answers what names of backends resolve to.
    static let names: UInt8 = 5
    /// From this number on a member's program answers another's: see ``Inquiry``.
    package static let inquiries: UInt8 = 6
    /// From this number on a member can share certificates.
    package static let certificates: UInt8 = 6
    /// From this number on a member's program answers questions that begin with a topic, such as those about bans.
    package static let topics: UInt8 = 7
}
