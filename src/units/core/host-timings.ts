/** Every time that decides a host's state, in milliseconds. docs/internals/host-state.md explains how they add up. */
export const hostTimings = {
  /** Missing this many reports makes a host suspect. It is gone after the agent TTL. */
  missedReports: 3,
  /** A host with this TTL or a longer one reports at the longest period, so a lower limit could expire between two reports. */
  ttlLimitMin: 30_000,
  /** A new leader waits this long for first reports before it acts. */
  introduction: 1500,
  /** The same for a host that is stored as gone. It may have returned just before the election. */
  storedGone: 1000,
  /** Between two check-ins of a host that has no other contact with the leader. */
  checkIn: 1500,
  /** For this long after a server's check-in, its raft messages count as contact. */
  serverCheckIn: 15_000,
  /** A new leader waits this long for check-ins before it lists a host as down. */
  firstCheckIn: 3000,
  /** Without contact for this long, times `stretchFor`, a host is listed as down. */
  down: 5000,
  /** A worker may need this long, times `stretchFor`, to notice that its server is lost and to find the next leader. */
  late: 7000,
  /** An agent reports before it has opened the overlay. */
  overlayStart: 10_000,
  /** How long a host must be steady to count as stable. It doubles with each return, so a flapping host never is. */
  stable: { first: 60_000, max: 960_000 },

  /**
   * The timeout of the leader's TCP probe. Linux repeats a SYN after a second, so one lost packet is no failure. Hosts that fail
   * together also become suspect within a second of each other, so all of them count by the time the first probe ends.
   */
  probe: 1250,
  probeRetry: 1000,
  /** Between two probes of a host while many are silent. The leader may already be overloaded. */
  sparseProbe: 5000,
  /** The holder of the ingress address reports every second, and is probed after this much silence. */
  holderOverdue: 1750,
  /** The silence that a host needs to be unreachable again, after each earlier failure. */
  repeatedSilence: { first: 8000, max: 32_000 },
  /** For how long a failure counts against a host that has recovered. */
  failureMemory: 600_000,

  /** Between two checks of a host's disks and links. */
  check: 3000,
  /** Between two checks of a link that has lost a packet. */
  linkRound: 1000,
  ping: 900,
  /** A host needs this long to notice that its links are back. */
  linkRecovery: 3000,
  /** A disk hangs if a write takes this long while the device completes no other. */
  hungDisk: 9000,
  /** The same, if it does complete others. */
  busyDisk: 120_000,
  /** Between two diagnoses of the leader. */
  diagnosis: 1000,
  /** A diagnosis must last this long, so that every host has had a check and a shared fault shows as such. */
  verdict: 3000,
  /** How long a faulty host must pass its checks. It doubles with each relapse. */
  recovery: { first: 30_000, max: 960_000 },
  /** The time that a database gets to work without its cut-off member. */
  election: 180_000,
} as const;
