// SPDX-License-Identifier: Apache-2.0

#include "server/status/health_diagnosis.h"

#include <gtest/gtest.h>

#include "server/status/cluster_page.h"
#include "server/status/condition_detector.h"
#include "server/status/incident_tracker.h"
#include "server/status/metrics_page.h"
#include "server/status/report_testing.h"

namespace firn::server::health_diagnosis_test {
namespace {

using std::chrono::seconds;

TEST(NodeHealth, ListsTheMostUrgentProblemFirst) {
  NodeReport report = ReportOfALeader();
  report.disk = DiskUsage{.used_bytes = 940, .free_bytes = 60};
  report.activity.recent.requests = {{.kind = "get", .count = 1'000, .errors = 49}};
  EXPECT_EQ(ChartsOf(report)["health"]["state"], "healthy");
  const auto first = [&] { return DiagnoseHealth(report).at(0); };
  report.slow_because = DiagnoseLatency({.write_stalls = seconds(9)}, seconds(30));
  EXPECT_EQ(first().state(), "degraded");
  EXPECT_EQ(first().next_step, "reduce the write rate, or use a faster disk");
  report.activity.recent.requests[0].errors = 50;
  EXPECT_EQ(first().reason, "50 of the last 1000 get requests failed");
  report.activity.members[{2}] = Replication::kLagging;
  EXPECT_EQ(first().reason, "node 2 is lagging");
  report.replica.store_damage = "L0_001.sst: missing";
  EXPECT_EQ(first().reason, "the store is damaged: L0_001.sst: missing");
  report.alarms = {{.member = 1, .type = etcd::Alarm::Type::kNoSpace}};
  EXPECT_EQ(first().reason, "the NOSPACE alarm blocks etcd writes");
  report.disk->free_bytes = 40;
  EXPECT_EQ(first().reason, "the disk is over 95% full");
  report.replica.raft.leader = {};
  EXPECT_EQ(first().state(), "no_quorum");
  report.replica.failure = Error{ErrorCode::kIo, "sync failed"};
  EXPECT_EQ(first().state(), "failed");
}

TEST(NodeHealth, AnArchiveIsHealthyOnlyIfItIsProvedAndNoDutyFails) {
  for (const ArchiveDuty duty : kArchiveDuties) {
    const std::string name(Describe(duty));
    NodeReport report = ReportOfALeader();
    report.archive->health.failures.emplace(duty, Error{ErrorCode::kIo, "s3://bucket: denied"});
    EXPECT_EQ(DiagnoseHealth(report).at(0).reason, "archiving fails: s3://bucket: denied");
    EXPECT_NE(RenderMetrics(report).find("failing{duty=\"" + name + "\"} 1"), std::string::npos);
    report.archive->Conceal();
    EXPECT_TRUE(ChartsOf(report)["archive"]["failures"].contains(name));
    EXPECT_EQ(ChartsOf(report).dump().find("s3://"), std::string::npos);
  }
  NodeReport report = ReportOfALeader();
  report.archive->is_lagging = true;
  EXPECT_EQ(DiagnoseHealth(report).at(0).reason, "the archive is more than a minute behind");
  report.archive->health.proof_age.reset();
  EXPECT_EQ(DiagnoseHealth(report).at(0).reason, "the archive has not been proved restorable yet");
  report.replica.is_apply_stuck = report.replica.awaits_cold_row = true;
  EXPECT_TRUE(DiagnoseHealth(report).at(0).next_step.starts_with("check the object store"));
}

TEST(NodeHealth, WrongClocksDegradeANodeButLeaveItReady) {
  const std::pair<ClockStatus, const char*> cases[] = {
      {{.own_error = seconds(-90)}, "firn_clock_error_seconds -90\n"},
      {{.uncertainty = seconds(90)}, "firn_clock_uncertainty_seconds 90\n"}};
  for (const auto& [clock, metric] : cases) {
    NodeReport report = ReportOfALeader();
    report.replica.clock = clock;
    EXPECT_EQ(ChartsOf(report)["health"]["state"], "degraded");
    EXPECT_NE(DiagnoseHealth(report).at(0).reason.find(" 90 s "), std::string::npos);
    EXPECT_NE(RenderMetrics(report).find(metric), std::string::npos) << metric;
    EXPECT_EQ(WhyNotReady(report), "");
  }
}

TEST(NodeHealth, ADamagedLocalTableIsNoFaultOfTheObjectStore) {
  NodeReport report = ReportOfALeader();
  Error& failure = report.archive->health.failures[ArchiveDuty::kTables];
  failure = {ErrorCode::kCorruption, "L0_001.sst: wrong checksum"};
  EXPECT_TRUE(DiagnoseHealth(report).at(0).next_step.starts_with("check the disk"));
  failure = {ErrorCode::kUnavailable, "s3://bucket: timed out"};
  EXPECT_TRUE(DiagnoseHealth(report).at(0).next_step.starts_with("check the object store"));
}

std::string NamesIn(const NodeReport& report) {
  std::string names;
  for (const HealthProblem& problem : DiagnoseHealth(report)) {
    names.append(names.empty() ? "" : " ").append(DescribeProblem(problem.kind).name);
  }
  return names;
}

TEST(NodeHealth, ACertificateIsReportedOnceAndOnlyAfterItsRenewalWasDue) {
  using std::chrono::days;
  using std::chrono::hours;
  const auto names = [](seconds lifetime, seconds left) {
    NodeReport report = ReportOfALeader();
    report.activity.recent.ended_at = days(20'000);
    report.certificates["client"].expiry = {.at = days(20'000) + left, .lifetime = lifetime};
    report.certificates["etcd"] = report.certificates["client"];
    return NamesIn(report);
  };
  EXPECT_EQ(names(days(825), days(31)), "");
  EXPECT_EQ(names(days(825), days(30)), "certificate_expiring");
  EXPECT_EQ(names(hours(24), hours(8)), "");
  EXPECT_EQ(names(hours(24), hours(4)), "certificate_expiring");
  EXPECT_EQ(names(days(3'000'000), days(2'900'000)), "");  // RFC 5280's "no expiry".
  EXPECT_EQ(names(hours(24), seconds(0)), "certificate_expired");
}

TEST(NodeHealth, AnOldSnapshotIsAProblemOnlyAfterWrites) {
  NodeReport report = ReportOfALeader();
  report.oldest_snapshot = {.id = "1-7",
                            .purpose = "backup",
                            .owner = {"ann\n", "10.0.0.7"},
                            .age = std::chrono::minutes(45)};
  EXPECT_EQ(NamesIn(report), "");
  report.oldest_snapshot->writes_since = 1;
  EXPECT_TRUE(DiagnoseHealth(report).at(0).reason.starts_with(
      R"(the backup of user "ann\x0a" at 10.0.0.7 has been open for 45 minutes)"));
  report.ConcealFrom(Audience::kUser);
  EXPECT_TRUE(DiagnoseHealth(report).at(0).reason.starts_with("the backup has been open"));
}

TEST(NodeHealth, ArchivingStopsWithTheLastMemberThatArchives) {
  NodeReport report = ReportOfALeader();
  report.replica.members.push_back({.id = {3}, .member = {}, .match = {}});
  report.has_archive = {{{2}, false}, {{3}, true}};
  report.activity.members[{3}] = Replication::kUnreachable;
  EXPECT_EQ(NamesIn(report), "member_down");
  report.archive.reset();
  EXPECT_EQ(NamesIn(report), "archive_member_down member_down");
  EXPECT_TRUE(SummarizeMember(report).problems.empty());  // The others' pages would repeat it.

  const auto names_if = [&report](std::map<NodeId, bool> has_archive) {
    NodeReport changed = report;
    changed.has_archive = std::move(has_archive);
    return NamesIn(changed);
  };
  EXPECT_EQ(names_if({{{2}, true}, {{3}, true}}), "member_down");
  EXPECT_EQ(names_if({{{2}, false}, {{3}, false}}), "member_down");
  EXPECT_EQ(names_if({{{3}, true}}), "member_down");
  EXPECT_EQ(names_if({{{2}, false}}), "member_down");
  report.replica.raft = {.hard = {}, .leader = {}, .role = RaftRole::kPreCandidate};
  EXPECT_EQ(NamesIn(report), "no_leader member_down");
}

TEST(NodeHealth, ARemovedNodeDoesNotJudgeItsFormerCluster) {
  NodeReport report = ReportOfALeader();
  report.activity.members[{2}] = Replication::kUnreachable;
  report.alarms.emplace_back().type = etcd::Alarm::Type::kNoSpace;
  EXPECT_EQ(NamesIn(report), "etcd_alarm member_down");
  ManualClock clock;
  ConditionDetector detector(clock);
  EXPECT_EQ(detector.NoteReport(report).size(), 2U);
  report.was_removed = true;
  EXPECT_EQ(NamesIn(report), "not_a_member");
  EXPECT_TRUE(detector.NoteReport(report).empty());
}

TEST(NodeHealth, AnIncidentLastsForItsWindowEvenIfItsCountIsReset) {
  IncidentTracker tracker;
  NodeReport report = ReportOfALeader();
  const auto names_at = [&](seconds now) {
    report.incidents = tracker.Note(report, now);
    return NamesIn(report);
  };
  report.limits = {{"holds", "wait", 0}};
  EXPECT_EQ(names_at(seconds(0)), "");
  report.limits[0].times_reached = report.archive->health.status.gaps = 1;
  EXPECT_EQ(names_at(seconds(10)), "archive_gap limit_reached");
  report.archive->health.status.gaps = 0;
  EXPECT_EQ(names_at(seconds(69)), "archive_gap limit_reached");
  EXPECT_EQ(names_at(seconds(70)), "archive_gap");
  EXPECT_EQ(names_at(seconds(3'610)), "");
}

TEST(NodeHealth, TheLivePageShowsAllOwnProblemsButAPeerGetsOnlyTheMostUrgent) {
  NodeReport report = ReportOfALeader();
  report.incidents.limits = CountsOfAllLimits();
  EXPECT_EQ(nlohmann::json::parse(RenderCluster({.node = report}))["health"]["problems"].size(),
            report.incidents.limits.size());
  EXPECT_LT(Encode(SummarizeMember(report)).size(), 2'000U);
}

}  // namespace

}  // namespace firn::server::health_diagnosis_test
