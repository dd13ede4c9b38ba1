/**
 * The timings between hosts and their leader that depend on the size of the cluster. They stretch so that the leader receives about
 * the same number of requests per second from 100 hosts as from 34, and so that hosts wait longer for a leader that has more to do.
 */

/** The factor for periods and timeouts: 1 up to 34 machines, rising to 3 at 86. */
export function stretchFor(machines: number): number {
  return Math.min(3, Math.max(1, Math.ceil(machines / 17) / 2));
}

/** For how long changes are collected after one was sent: not at all below 10 machines, and for a second from 100 on. */
export function batchMsFor(machines: number): number {
  return Math.min(1000, Math.floor(machines / 10) * 100);
}
