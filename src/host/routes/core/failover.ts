/**
 * A request with this header comes from a client that has another server to try. A server that is behind does not run it, and responds
 * with 503 and the same header.
 */
export const failoverHeader = "argosy-failover";
