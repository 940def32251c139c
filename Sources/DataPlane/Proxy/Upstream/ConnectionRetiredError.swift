/// A backend connection that carried earlier requests has ended, and the backend did not process the current one.
///
/// Servers limit the age of a connection and its number of requests, so this is not a backend failure.
struct ConnectionRetiredError: Error {}
