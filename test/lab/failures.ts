/** Each step at which a replica can fail on a real host, with the cause that the user must be given. */

const container = (keys: string, deploy = "") =>
  `[Container]\nStopTimeout=0\n${keys}\n[X-Deploy]\n${deploy}\n`;
const box = (keys: string, deploy = "") => container(`Image=localhost/full\n${keys}`, deploy);
const program = (keys: string, deploy = "") => `[Service]\n${keys}\n[X-Deploy]\n${deploy}\n`;
const sleep = "ExecStart=/bin/sleep 1000";
const failFast = "HealthInterval=200ms\nHealthRetries=1\nHealthStartPeriod=0\nHealthyFor=0\nDeadline=1min";

/** Run on the host first. */
export const failureSetup =
  "printf '[Service]\\nExecStart=/bin/true\\n' >/etc/systemd/system/install@1.service";

export const failures: Record<string, readonly [file: string, cause: RegExp]> = {
  place: [program(sleep, "Memory=1000G"), /not enough memory/],
  install: [program(sleep), /failed to install the unit \(the host has its own unit of this name\)/],
  image: [container("Image=localhost/absent"), /image localhost\/absent not found/],
  pull: [container("Image=127.0.0.1:9/web"), /failed to pull image .*\(the registry is unreachable\)/],
  mount: [box("Exec=true\nVolume=/absent:/data:ro"), /\/absent does not exist/],
  requires: [`[Unit]\nRequires=absent.service\n${program(sleep)}`, /a unit that it requires does not exist/],
  environment: [program(`${sleep}\nEnvironmentFile=/absent`), /EnvironmentFile= may be missing/],
  before: [program(`${sleep}\nExecStartPre=/bin/false`), /check its ExecStartPre=/],
  user: [program(`${sleep}\nUser=absent`), /the user does not exist/],
  directory: [program(`${sleep}\nWorkingDirectory=/absent`), /working directory is missing/],
  program: [program("ExecStart=/absent"), /the program is missing/],
  create: [box("Exec=true\nUser=absent"), /status 12[56] \(.*container/],
  command: [box("Exec=absent"), /a command or library was not found/],
  ready: [program(`${sleep}\nTimeoutStartSec=1`, "Health=notify"), /timed out; raise Deadline=/],
  watchdog: [program(`${sleep}\nWatchdogSec=1\nWatchdogSignal=KILL`), /no keep-alive within WatchdogSec=/],
  check: [program(sleep, `Health=tcp 80\n${failFast}`), /connection refused on port 80/],
  signal: [program("ExecStart=/bin/sh -c 'kill -KILL $$$$'"), /killed by SIGKILL/],
  job: [box('Exec=sh -c "exit 3"', "Mode=job"), /exited with status 3/],
  deadline: [
    program(sleep, "Mode=job\nSchedule=*:*:*\nHealthyFor=0\nDeadline=2s"),
    /did not finish within 2s/,
  ],
};
