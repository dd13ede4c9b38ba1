# Appended to Patroni 3.0.2's etcd3.py. After a partition, that release lets a former primary overwrite its successor's leader key and
# promote itself, which loses acknowledged writes. This version writes the key only if it still has this member's name.
@catch_return_false_exception
def _update_own_leader(self):
    retry = self._retry.copy()

    def call(*args):
        return self._run_and_handle_exceptions(*args, retry=lambda *inner: retry(*inner, retry=retry))

    call(self._do_refresh_lease, True)
    leader = getattr(self.cluster, "leader", None)
    if leader and leader.session == self._lease:
        return True
    entry = {"key": base64_encode(self.leader_path), "value": base64_encode(self._name)}
    return bool(call(self._client.txn, {**entry, "target": "VALUE"}, {"request_put": {**entry, "lease": self._lease}}))


Etcd3._update_leader = _update_own_leader
