import Routing

/// The identity of the user who sent a request.
struct RequestUserIdentity {
    /// The headers that pass this request's user to the backend, or nil to use the listener's defaults.
    ///
    /// An authentication filter or a host-specific setting can add to those defaults.
    var headers: IdentityHeaders?
    /// The authenticated user's name, or empty if there is none.
    var userName = ""
}
