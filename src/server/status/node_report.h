// SPDX-License-Identifier: Apache-2.0
//
// The snapshot of a node that the status pages show. It holds plain values, so pages can be tested
// without a node.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "firn/statistics.h"
#include "limits/limit.h"
#include "net/tls/certificate_status.h"
#include "peer/peer_statistics.h"
#include "replica/archive/member_archive_status.h"
#include "replica/replica.h"
#include "replica/types/identity.h"
#include "server/access/access_log.h"
#include "server/member/open_snapshot.h"
#include "server/status/activity_tracker.h"
#include "server/status/latency_diagnosis.h"
#include "server/status/problem.h"

namespace firn::server {

inline double Seconds(std::chrono::nanoseconds duration) {
  return std::chrono::duration<double>(duration).count();
}

// "45 minutes", rounded down to a unit of which it has at least two.
std::string RoundedDuration(std::chrono::nanoseconds duration);

// As df reports it: blocks reserved for root are neither used nor free.
struct DiskUsage {
  std::uint64_t used_bytes = 0;
  std::uint64_t free_bytes = 0;
};
std::optional<DiskUsage> DiskUsageOf(const std::string& directory);

// Totals since startup.
struct RpcCounters {
  // Completed calls by method and status: ("firn.v1.KVService/Put", "OK").
  std::map<std::pair<std::string, std::string>, std::uint64_t> calls;
  std::uint64_t connections_accepted = 0;
  std::uint64_t connections_refused = 0;  // Over a limit or out of file descriptors.
  AccessCounters access{};
};

// DatabaseService on this node.
struct DatabaseCounts {
  // Responses since startup. A resent commit counts again.
  std::uint64_t commits = 0;
  std::uint64_t conflicts = 0;
  std::uint64_t open_snapshots = 0;
  std::uint64_t change_polls = 0;  // In progress.
  std::uint64_t keyspaces = 0;     // A few seconds old.
};

// See IncidentTracker.
struct RecentIncidents {
  std::vector<LimitCount> limits{};
  bool has_repair = false;
  bool has_archive_gap = false;
  bool has_archive_loss = false;
};

struct NodeReport {
  // Removes what the audience may not see in a cluster with users.
  void ConcealFrom(Audience audience);

  std::string version;
  std::string durability;  // "disk": acknowledged writes are synced on a quorum.
  std::string name{};      // The setting; may be empty.
  std::string page_url{};  // Where other machines find the live page; empty if they cannot.
  Identity identity{};
  std::chrono::seconds uptime{0};
  std::string startup_status{};  // What startup is waiting for; empty once serving.
  bool is_draining = false;
  std::string claimed_by{};  // The foreign member that claims this node, if any.
  bool was_removed = false;  // The node has detected its removal from the cluster.
  ReplicaStatus replica{};
  std::uint64_t cluster_level = 0;
  const void* store = nullptr;  // Only to compare: it changes when a snapshot is installed.
  std::vector<etcd::Alarm> alarms{};
  Statistics engine{};
  std::vector<LevelInfo> levels{};
  std::vector<BlobFileInfo> blob_files{};
  std::optional<DiskUsage> disk{};
  std::optional<MemberArchiveStatus> archive{};
  std::map<NodeId, bool> has_archive{};  // For each other member that has said so, or denied it.
  Activity activity{};
  std::optional<PeerTransportStatistics> peers{};
  RpcCounters rpc{};
  Measured times{};
  std::vector<LatencyCause> slow_because{};
  std::vector<LimitCount> limits{};
  DatabaseCounts database{};
  std::map<std::string, net::CertificateStatus> certificates{};  // By port.
  std::optional<OpenSnapshot> oldest_snapshot{};
  std::vector<std::string> bootstrap_risks{};  // See MembershipRunner::Warnings.
  RecentIncidents incidents{};
};

}  // namespace firn::server
