/** Without this header in a response with log lines, clients and agents of release 0.6.0 warn that the search is incomplete. */
export const searchHeader = "argosy-log-search";
