/** The prefix of SkyDNS records. The DNS server reads it, and secured clusters let workers do so. */
export const skydnsPrefix = "/skydns/";
