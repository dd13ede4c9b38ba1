# Appended to Patroni's ha.py. A primary that reaches the store but no standby would clear the list of synchronous standbys. They would
# fail their health checks, and could never be promoted. In strict mode commits wait anyway, so the list stays until a standby is back.
_update_standbys = Ha._process_multisync_replication


def _update_standbys_unless_alone(self):
    listed = CaseInsensitiveSet(self.cluster.sync.voters)
    state = self.state_handler.sync_handler.current_state(self.cluster)
    commits_wait_for_listed = listed and listed <= state.sync and state.numsync == len(state.sync)
    has_standby = listed & state.sync_confirmed or any(
        row['application_name'] in state.active and (row['flush_lsn'] or 0) >= self.cluster.status.last_lsn
        for row in self.state_handler.pg_stat_replication())
    if has_standby or not commits_wait_for_listed or not global_config.is_synchronous_mode_strict:
        _update_standbys(self)


Ha._process_multisync_replication = _update_standbys_unless_alone
