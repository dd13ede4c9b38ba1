/** promtool accepts docs/alerts.yml, and each rule fires on a faulty series but not on a healthy one. metrics-docs.test.ts checks the names. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "tap";
import { parse } from "yaml";

const path = resolve(import.meta.dirname, "../../../../docs/alerts.yml");
const rules = parse(readFileSync(path, "utf8")).groups.flatMap(({ rules }) => rules);
const promtool = (...words: string[]) => spawnSync("promtool", words, { encoding: "utf8" });

const job = { job: "argosy" };
const web = { service: "web" };
const fsync = "etcd_disk_wal_fsync_duration_seconds_bucket";
const problem = (kind: string) => [{}, [`argosy_problems{kind="${kind}"}`, "0", "1"]];

/** The alert's labels, then each series with its healthy and its faulty values: a constant, or START+STEP per minute. */
const cases = {
  ArgosyAgentDown: [job, ['up{job="argosy"}', "1", "0"]],
  ArgosyNoLeader: [job, ['etcd_server_has_leader{job="argosy"}', "1", "0"]],
  ArgosyFrequentLeaderChanges: [job, ['etcd_server_leader_changes_seen_total{job="argosy"}', "9", "0+1"]],
  ArgosyMemberUnreachable: [job, ['etcd_network_active_peers{job="argosy"}', "1", "0"]],
  ArgosyDiskFull: [{}, ["argosy_disk_low", "0", "1"]],
  ArgosyDiskFilling: [{}, ["argosy_disk_free_bytes", "9000000000-1000", "9000000000-50000000"]],
  ArgosySlowDisk: [
    job,
    [`${fsync}{job="argosy",le="0.008"}`, "0+100", "0+90"],
    [`${fsync}{job="argosy",le="0.256"}`, "0+100", "0+100"],
    [`${fsync}{job="argosy",le="+Inf"}`, "0+100", "0+100"],
  ],
  ArgosyQuotaNearlyFull: [
    job,
    ['etcd_mvcc_db_total_size_in_bytes{job="argosy"}', "90", "90"],
    ['etcd_server_quota_backend_bytes{job="argosy"}', "0", "100"],
  ],
  ArgosyKeyIndexNearlyFull: [
    {},
    ['argosy_memory_used_bytes{kind="index"}', "70", "90"],
    ['argosy_memory_budget_bytes{share="index"}', "100", "100"],
  ],
  ArgosyMemoryRejections: [{}, ["argosy_memory_rejections_total", "5", "0+1"]],
  ArgosyMachinesDown: problem("host-lost"),
  ArgosyHostsFaulty: problem("host-faulty"),
  ArgosyUnitsFailed: problem("unit-failed"),
  ArgosyUnitsPending: problem("unit-pending"),
  ArgosyServiceDown: [
    web,
    ['argosy_problem{kind="service-down",severity="critical",subject="web"}', "0", "1"],
  ],
  ArgosyServiceDegraded: [
    web,
    ['argosy_problem{kind="service-degraded",severity="warning",subject="web"}', "0", "1"],
  ],
  ArgosyRouteFailing: [
    { subject: "a.test" },
    ['argosy_problem{kind="route-failing",subject="a.test"}', "0", "1"],
  ],
  ArgosyProblem: [{ kind: "store-alarm" }, ['argosy_problem{kind="store-alarm"}', "0", "1"]],
  ArgosyJobFailed: problem("job-failed"),
  ArgosyRolloutFailed: problem("rollout-failed"),
  ArgosyRolloutStuck: [{}, ["argosy_rollout_oldest_seconds", "0+60", "3000+60"]],
  ArgosyBackupFailed: problem("backup-failed"),
  ArgosyIngressCertificateFailing: problem("certificate-failed"),
  ArgosyUploadedCertificateExpiring: [
    { subject: "a.test" },
    ['argosy_problem{id="certificate:uploaded:a.test",subject="a.test"}', "0", "1"],
  ],
  ArgosyHealthChecksFailing: [
    {},
    ['argosy_health_checks_total{result="failed"}', "0+1", "0+10"],
    ['argosy_health_checks_total{result="passed"}', "0+10", "0+10"],
  ],
  ArgosyDnsDown: [{}, ["argosy_dns_up", "1", "0"]],
  ArgosyDnsForwardingFails: [
    {},
    ['argosy_dns_queries_total{outcome="failed"}', "0+1", "0+50"],
    ['argosy_dns_queries_total{outcome="forwarded"}', "0+100", "0+100"],
  ],
  ArgosyCertificateExpiring: [{}, ["argosy_certificate_expiry_timestamp_seconds", "5000000", "500000"]],
  ArgosyOverlayDown: [{}, ["argosy_network_up", "1", "0"]],
  ArgosyOverlayPeersUnreachable: [{ answers: "no" }, ['argosy_network_peers{answers="no"}', "0", "1"]],
};

test("docs/alerts.yml", {
  skip: promtool("--version").error && "needs promtool (package prometheus)",
}, async (t) => {
  t.same(
    rules.map(({ alert }) => alert),
    Object.keys(cases),
    "every rule has a case",
  );
  const checked = promtool("check", "rules", path);
  t.equal(checked.status, 0, "promtool check rules", { output: checked.stdout + checked.stderr });

  const tests = rules.flatMap(({ alert, labels, annotations }) => {
    const [own, ...series] = cases[alert];
    return [false, true].map((isFaulty) => ({
      interval: "1m",
      input_series: series.map(([name, good, bad]) => {
        const values = isFaulty ? bad : good;
        return { series: name, values: `${values}${/[+-]/.test(values) ? "" : "+0"}x40` };
      }),
      alert_rule_test: [
        {
          alertname: alert,
          eval_time: "40m",
          exp_alerts: isFaulty ? [{ exp_labels: { ...labels, ...own }, exp_annotations: annotations }] : [],
        },
      ],
    }));
  });
  const file = join(t.testdir(), "tests.yml");
  writeFileSync(file, JSON.stringify({ rule_files: [path], evaluation_interval: "5m", tests }));
  const tested = promtool("test", "rules", file);
  t.equal(tested.status, 0, "promtool test rules", { output: tested.stdout + tested.stderr });
});
