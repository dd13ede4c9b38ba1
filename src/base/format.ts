/**
 * The cluster's format: one integer that says what the records in the store look like, and what all hosts understand. The leader raises
 * it one migration at a time (docs/internals/format-cluster.md). New behaviour asks only whether it is at least N.
 */

/** Each has the migration of its number in src/agent/migrations. A store without the key has format 0. */
export const formats = {
  /** Every volume and replica has a slot. */
  slots: 1,
  /** Every deploy of a named project is in the project's record. */
  projects: 2,
  /** No state or event holds a program's output. */
  programOutput: 3,
  /** Hosts keep their usage history in one file per service. */
  usageFiles: 4,
  /** Only slots say where data lies: the `homes` of states are empty, and volumes have no `rank`. */
  slotsOnly: 5,
  /** Hosts know the settings and requests that keep data by default, such as the volumes for an image's VOLUME. */
  keptData: 6,
  /** No record holds a variable's value in plain text, and hosts keep networks and ports closed by default. */
  closed: 7,
  /** Hosts request the routes of a release, and know the inputs that it records. */
  checkedReleases: 8,
  /** A standby grants its primary's lease, and proxies hold the response to a write until the standby has it. */
  pairs: 9,
  /** Outages are events, problems can be acknowledged, every drain is an operation, and a host can change its role. */
  outages: 10,
  /** Agents forward a command to the leader as its request. */
  forwardedRequests: 11,
} as const;

/** The oldest format that the service controller can work with. Every host of the previous release knows it. */
export const lowestFormat: number = formats.usageFiles;

export const highestFormat: number = formats.forwardedRequests;
