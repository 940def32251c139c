/// The connection and node that serve a request, for the variables and conditions that its head cannot supply.
package protocol RequestEnvironment: AnyObject {
    var nodeName: String { get }
    /// The client's HTTP version, as written in the access log.
    var protocolName: StaticString { get }
    var tlsVersion: StaticString? { get }
    /// The SNI name of the client's connection.
    var serverName: String? { get }
    /// When the request head arrived, in Unix milliseconds.
    var arrivalTime: UInt64 { get }

    /// Whether every backend of the named pool is down or drained.
    func isPoolDown(_ name: String) -> Bool
}
