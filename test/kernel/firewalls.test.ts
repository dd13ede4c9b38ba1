/** The lab's test of ufw, firewalld and plain nftables, on Debian's kernel and with no podman setting changed. */
import "../lab/firewalls.test.ts";
