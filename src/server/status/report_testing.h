// SPDX-License-Identifier: Apache-2.0
//
// A sample report for the tests of the pages.
#pragma once

#include <nlohmann/json.hpp>

#include "peer/peer_statistics.h"
#include "replica/replica.h"
#include "server/status/node_report.h"
#include "server/status/status_page.h"

namespace firn::server {

inline NodeReport ReportOfALeader() {
  NodeReport report;
  report.version = "0.1.0";
  report.durability = "disk";
  report.identity = {.cluster = 0xC0FFEE, .node = {1}, .directory = 0xD1};
  report.replica.raft = {
      .hard = {.term = {3}, .vote = {1}, .commit = {70}}, .leader = {1}, .role = RaftRole::kLeader};
  report.replica.applied = {69};
  for (const std::uint64_t id : {1u, 2u}) {
    MemberStatus member;
    member.id = {id};
    member.member.client_address = "db" + std::to_string(id) + ":7101";
    member.is_learner = id == 2;
    member.match = {60 + id};
    report.replica.members.push_back(member);
  }
  report.engine.writes = 12;
  report.engine.delay_level0 = std::chrono::milliseconds(1500);
  report.levels.push_back({.level = 0, .tables = {}, .total_bytes = 4096});
  report.blob_files.push_back(
      {.name = "B0_002_002.blob", .size_bytes = 8192, .garbage_bytes = 512});
  report.archive = {.url = "s3://bucket/firn",
                    .name = "0000000000c0ffee-1",
                    .health = {.status = {.lag = std::chrono::milliseconds(250)},
                               .proof_age = std::chrono::seconds(7)}};
  report.peers.emplace();
  ++report.peers->Incoming(firn::HandshakeError::kOtherCluster);
  ++report.peers->Of(DropCause::kUrgentFull);
  report.rpc.calls[{"firn.v1.KVService/Put", "OK"}] = 5;
  report.rpc.access.refusals["invalid_token"] = 2;
  report.rpc.access.logins_failed = 4;
  report.rpc.access.logins_succeeded = 6;
  return report;
}

inline nlohmann::json ChartsOf(const NodeReport& report) {
  return nlohmann::json::parse(RenderStatus(report, true));
}

}  // namespace firn::server
