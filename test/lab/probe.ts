/** A script that prints what a container sees, and the differences from Docker that docs/reference/containers.md lists. */

/** Each line is `SUBJECT: FACT`. The container's own name and address are replaced, because they always differ. */
export const probeScript = String.raw`
say() { sed "s/$(hostname)\b/NAME/g; s/^$address\b/ADDRESS/; s/[[:space:]][[:space:]]*/ /g; s/^/$1: /"; }
address=$(ip -4 -o address show eth0 | awk '{ sub("/.*", "", $4); print $4 }')
{ hostname | sed 's/[0-9a-f]/x/g'; hostname -i; hostname -f; echo "file $(cat /etc/hostname)"; } 2>&1 | say "Host name"
say "Hosts file" </etc/hosts
grep '^[a-z]' /etc/resolv.conf | say Resolver
env | say Environment
{ id; umask; pwd; cat /etc/passwd /etc/group; } | say Users
grep -E '^(Cap|NoNewPrivs|Seccomp:)' /proc/self/status | say Capabilities
{ tail -n +2 /proc/self/limits; df -k /dev/shm | awk 'END { print "shm", $2 }'; echo "oom $(cat /proc/self/oom_score_adj)"; } | say Limits
awk '{ print $2, substr($4, 1, 2) }' /proc/mounts | say Mounts
{ ls -d /dev/* /.dockerenv /run/.containerenv 2>/dev/null; [ -t 1 ] && echo terminal; } | say Files
{ [ $$ = 1 ] && echo "process 1"; grep -E '^Sig(Blk|Ign)' /proc/self/status; } | say Signals
(cd /proc/sys/net/ipv4; grep . ip_unprivileged_port_start ping_group_range; echo "mtu $(cat /sys/class/net/eth0/mtu)") | say Network
trap 'echo "Signals: stopped by the STOPSIGNAL of the image"; exit' USR1
echo "Signals: waiting"
while :; do sleep 1 & wait; done
`;

/** Adds what the options of a container change. Their mounts are below /m, and /probe/namespaces lists the host's namespaces. */
export const optionsProbeScript = probeScript.replace(
  /^trap /m,
  (trap) => `
for kind in pid ipc uts net cgroup; do grep -qF $(readlink /proc/self/ns/$kind) /probe/namespaces && echo "$kind of the host"; done | say Namespaces
(cd /proc/sys; grep . net/core/somaxconn kernel/msgmax fs/mqueue/msg_max) | say Sysctls
{ id -G | xargs -n1 | sort -u; [ -z "$LIMITED" ] || { ulimit -Sn; ulimit -Hn; }; } | say Process
grep -oE 'corp.test|ndots:3' /etc/resolv.conf | say DNS
awk '$5 ~ "^/m/(shared|slave)" { gsub(/:[0-9]+/, ""); print $5, $7 } $5 ~ "^/m/tmp" { print $5, $6 }' /proc/self/mountinfo | say "Mount options"
{ find /m/* /run/secrets/* -exec stat -c '%n %F %a %u:%g' {} +; grep -r . /m /run/secrets; /m/site/script; df -k /m/tmp-sized | tail -1; } 2>/dev/null | say Contents
timeout 1 cat 2>/dev/null; echo "Input: status $?"
trap 'echo "Signals: stopped by the STOPSIGNAL of the file"; exit' USR2
${trap}`,
);

/** By the subject in the reference's table. A fact that starts with "-" is Docker's only, and one with "+" is ours only. */
export const listedDifferences: Record<string, RegExp> = {
  "Hosts file": /^\+[\d.]+ (h\d+|host\.containers\.internal host\.docker\.internal)$/,
  Resolver: /^.(nameserver|search|options) /,
  Environment: /^(\+container=podman|\+ARGOSY_SLOT=1|\+TERM=xterm|-HOME=\/|\+HOME=(\/new)?)$/,
  Users: /^(.uid=(0\(root\)|1000|1000\(1000\)) gid=0\(root\)( groups=0\(root\))?|\+1000:.*)$/,
  Capabilities: /^(-Cap(Prm|Eff|Bnd): 0+a80425fb|\+Cap(Prm|Eff|Bnd): 0+800405fb)$/,
  Limits: /^.Max (core file size|open files|processes) /,
  Mounts:
    /^(.\/(proc|sys)\/\S+|-\/sbin\/docker-init|\+\/(run|tmp|var\/tmp|new|run\/podman-init|run\/\.containerenv|etc\/(passwd|group))) r[ow]$/,
  Files: /^(-\/\.dockerenv|\+\/run\/\.containerenv)$/,
  Signals: /^(-SigBlk: 0+|\+SigBlk: 0+380000)$/,
  Network: /^.mtu /,
};

export function unlistedDifferences(
  docker: readonly string[],
  ours: readonly string[],
  more: Record<string, RegExp> = {},
): string[] {
  const only = (lines: readonly string[], others: readonly string[], sign: string) =>
    lines.filter((line) => !others.includes(line)).map((line) => line.replace(": ", `: ${sign}`));
  return [...only(docker, ours, "-"), ...only(ours, docker, "+")].filter((line) => {
    const [subject, fact] = line.split(/: (.*)/);
    return !listedDifferences[subject]?.test(fact) && !more[subject]?.test(fact);
  });
}
