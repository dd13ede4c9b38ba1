/**
 * The shell scripts that read and write volumes. Lists of files stay in files and pipes, so the agent's memory does not depend on their
 * number. Each script gets the volume's directory as $1, and runs in its own mount and PID namespaces.
 */

/** What tar and find say when a running replica changes a file under them. The next pass sends that file again. */
const races = [
  "No such file or directory",
  "Not a directory",
  "Too many levels of symbolic links",
  "Cannot readlink: Invalid argument",
  "file changed as we read it",
  "File removed before we read it",
  "File shrank by [0-9]+ bytes?; padding with zeros",
  "socket ignored",
  "Exiting with failure status due to previous errors",
].join("|");

/**
 * `live` fails on any other message. tar's --ignore-failed-read would also ignore I/O errors, and send zeros for what it could not read.
 *
 * `confine` builds a root of the read-only system directories and the volume, at /v. Links in a volume and names in an archive then lead
 * nowhere else. It is mounted over /sys because that directory always exists and never holds a volume.
 */
const prelude = `set -eu
volume=$1
live() { ! { { "$@" 2>&1 >&3 || [ $? -le 2 ] || echo "$1 failed"; } | grep -aEv ': (${races})$' >&2; } 3>&1; }
confine() {
  case $(tar --version) in *GNU*) ;; *) echo "GNU tar: not found" >&2; exit 1 ;; esac
  mount -n -t tmpfs -o mode=755,size=64k volume /sys
  mkdir /sys/v /sys/dev
  : >/sys/dev/null
  links=
  for path in /usr /bin /lib /lib64; do
    if [ -L $path ]; then links="$links $path"
    elif [ -d $path ]; then mkdir /sys$path; mount -n --bind -o ro,nodev,nosuid $path /sys$path; fi
  done
  [ -z "$links" ] || cp -P $links /sys
  mount -n --rbind -o "$1,nodev,nosuid,noexec" "$volume" /sys/v
  mount -n -o remount,ro /sys
}
`;

/** SELinux labels belong to the host, and podman sets them again. */
const tar =
  "chroot /sys tar -C /v -f - --blocking-factor=256 --numeric-owner --acls --xattrs --xattrs-include='*' --xattrs-exclude=security.selinux";
const create = `${tar} -c --format=posix --sparse --pax-option=delete=atime,delete=ctime`;
const sort = "sort -z -S 32M -T .";

/**
 * $2 is a directory for the lists, which holds `old`, the listing of the previous pass. Writes the listing `new`, and the names `changed`
 * and `removed`. An entry is "TYPE LINKS,STAMP PATH".
 *
 * - A file whose ctime is after $3 gets the stamp $4, which never repeats: it may change again within one tick of the clock.
 * - tar can link only to a file of the same archive, so if one file with several links has changed, all such files are sent.
 * - All directories are sent, last and children first, so that extracting does not change their times afterwards.
 */
export const listScript = `${prelude}
cd "$volume"
live find . ! -type s \\( -type d -printf 'd 1, %p\\0' -o -newerct "@$3" -printf "%y %n,$4 %p\\0" -o -printf '%y %n,%i,%C@,%s %p\\0' \\) >"$2/new"
cd "$2"
select() { grep -az "$@" || [ $? = 1 ]; }
${sort} -o new new
comm -z -13 old new >differs
select -v '^d' differs >files
if grep -azqv '^. 1,' files; then select -v '^. 1,' new >>files; fi
cut -z -d' ' -f3- files >differs
${sort} -u differs >changed
select '^d' new >files
cut -z -d' ' -f3- files >differs
${sort} -r differs >>changed
for list in old new; do cut -z -d' ' -f1,3- $list >$list.names; ${sort} -o $list.names $list.names; done
comm -z -23 old.names new.names >differs
cut -z -d' ' -f2- differs >removed
rm differs files old.names new.names
`;

/** $2 is the list of names. */
export const packScript = `${prelude}
confine ro
live ${create} --null --verbatim-files-from --no-recursion --files-from=- <"$2"
`;

/** With tar's default record size. A user's tar would exit before the padding of a larger record, and break the pipe. */
export const exportScript = `${prelude}
confine ro
live ${create} --blocking-factor=20 .
`;

/** Reads the names. */
export const removeScript = `${prelude}
confine rw
chroot /sys sh -c 'cd /v && exec xargs -0 -r rm -rf --'
`;

/**
 * Further arguments go to tar. It succeeds on an archive that is cut between two members, and only --block-number shows whether it saw the
 * end marker. cat reads the padding, and the checksum of a compressed stream.
 */
export const unpackScript = `${prelude}
confine rw
shift
end=$(${tar} -x --same-owner --same-permissions --block-number --warning=no-timestamp --warning=no-unknown-keyword "$@")
case $end in *"Block of NULs"*) ;; *) echo "Unexpected EOF in archive" >&2; exit 1 ;; esac
cat >/dev/null
`;

/** $2 is a directory for sort. Times are in whole seconds, because file systems differ in their precision. */
export const digestScript = `${prelude}
cd "$2"
{ cd "$volume" && find . ! -type s -printf '%p/%y %m %U %G %Ts ' \\( -type f -printf '%s\\0' -o -printf '%l\\0' \\) || echo "find failed" >&2; } |
  { ${sort} || echo "sort failed" >&2; } | sha256sum
`;
