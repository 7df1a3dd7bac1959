// SPDX-License-Identifier: Apache-2.0
//
// Names follow the Prometheus conventions, which a test checks with promtool: base units, a _total
// suffix for counters, and help text. Labeled metrics list all label values from the start, so the
// first failure shows up as an increase.

#include "server/status/metrics_page.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/status/health_diagnosis.h"
#include "server/status/metrics_text.h"

namespace firn::server {

namespace {

void AddNode(MetricsText& out, const NodeReport& report) {
  out.Gauge("firn_info", "Node identity and version; always 1.");
  out.Add(1, MetricLabel("version", report.version) + "," +
                 MetricLabel("cluster", FormatId(report.identity.cluster)) + "," +
                 MetricLabel("node", std::to_string(report.identity.node.value)) + "," +
                 MetricLabel("durability", report.durability));
  out.Gauge("firn_uptime_seconds", "Time since the node started.").Add(report.uptime.count());
  out.Gauge("firn_ready", "1 if the node is ready for requests.")
      .Add(WhyNotReady(report).empty() ? 1 : 0);
  out.Gauge("firn_failed", "1 if the node stopped after a fatal error.")
      .Add(report.replica.failure ? 1 : 0);
}

void AddRaft(MetricsText& out, const ReplicaStatus& replica) {
  const RaftRole role = replica.raft.role;
  out.Gauge("firn_raft_leader", "1 if this node is the leader.")
      .Add(role == RaftRole::kLeader ? 1 : 0);
  out.Gauge("firn_raft_leader_known", "1 while a leader is known.")
      .Add(replica.raft.leader == NodeId{} ? 0 : 1);
  out.Gauge("firn_raft_term", "Current Raft term.").Add(replica.raft.hard.term.value);
  out.Gauge("firn_raft_commit_index", "Last entry known to be committed.")
      .Add(replica.raft.hard.commit.value);
  out.Gauge("firn_raft_durable_index", "Last entry synced on this node.")
      .Add(replica.durable.value);
  out.Gauge("firn_raft_applied_index", "Last entry applied on this node.")
      .Add(replica.applied.value);
  out.Gauge("firn_raft_waiting_bytes", "Size of accepted commands not yet applied.")
      .Add(replica.waiting_bytes);
  out.Gauge("firn_raft_write_overdue_ticks", "Ticks for which a log write has been stalled.")
      .Add(replica.write_overdue_ticks);
  out.Gauge("firn_disk_full", "1 if the node is waiting for disk space.")
      .Add(replica.needs_space ? 1 : 0);
  out.Gauge("firn_raft_members", "Cluster members, by kind.");
  out.Add(std::ranges::count(replica.members, false, &MemberStatus::is_learner),
          MetricLabel("kind", "voter"));
  out.Add(std::ranges::count(replica.members, true, &MemberStatus::is_learner),
          MetricLabel("kind", "learner"));
  if (role != RaftRole::kLeader) {
    return;
  }
  out.Gauge("firn_raft_member_match_index", "Last entry replicated to each member (leader only).");
  for (const MemberStatus& member : replica.members) {
    out.Add(member.match.value, MetricLabel("member", std::to_string(member.id.value)));
  }
}

void AddTimes(MetricsText& out, const Measured& times) {
  out.Histogram("firn_raft_log_write_seconds", "Latency of Raft log writes, including sync.")
      .Add(times.log_writes);
  out.Histogram("firn_raft_apply_seconds", "Latency of applying a log entry.").Add(times.applies);
  out.Histogram("firn_raft_group_commands", "Commands per log entry.", 1).Add(times.groups);
  out.Histogram("firn_client_write_seconds", "Latency of client writes.").Add(times.writes);
  out.Histogram("firn_client_read_seconds", "Latency of client reads.").Add(times.reads);
  out.Counter("firn_leader_lease_reads_total", "Reads answered at once under a leader lease.")
      .Add(times.lease_reads);
}

void AddWrites(MetricsText& out, const Statistics& engine) {
  out.Counter("firn_engine_writes_total", "Batches and single operations applied.")
      .Add(engine.writes);
  out.Counter("firn_engine_user_bytes_total", "Key and value bytes written.")
      .Add(engine.user_bytes);
  out.Gauge("firn_engine_memtable_bytes",
            "Memory used by memtables and range tombstones, including what open scans pin.")
      .Add(engine.memtable_bytes);
  out.Counter("firn_engine_write_delays_total", "Writes that were throttled or stalled.")
      .Add(engine.write_delays);
  out.Counter("firn_engine_write_delay_seconds_total", "Time spent in write stalls, by cause.");
  out.Add(Seconds(engine.delay_memtables), MetricLabel("cause", "memtables"));
  out.Add(Seconds(engine.delay_level0), MetricLabel("cause", "level0"));
  out.Add(Seconds(engine.delay_debt), MetricLabel("cause", "debt"));
  out.Counter("firn_engine_flushes_total", "Memtable flushes.").Add(engine.flushes);
  out.Counter("firn_engine_flush_written_bytes_total", "Bytes written by flushes.")
      .Add(engine.flush_bytes_written);
  out.Counter("firn_engine_compactions_total", "Completed compactions.").Add(engine.compactions);
  out.Gauge("firn_engine_compactions_pending", "Pending compactions.")
      .Add(engine.compactions_pending);
  out.Counter("firn_engine_compaction_read_bytes_total", "Bytes read by compactions.")
      .Add(engine.compaction_bytes_read);
  out.Counter("firn_engine_compaction_written_bytes_total", "Bytes written by compactions.")
      .Add(engine.compaction_bytes_written);
  out.Counter("firn_engine_compaction_dropped_entries_total", "Versions and tombstones dropped.")
      .Add(engine.compaction_entries_dropped);
}

void AddReads(MetricsText& out, const Statistics& engine) {
  out.Counter("firn_engine_gets_total", "Point reads.").Add(engine.gets);
  out.Counter("firn_engine_gets_found_total", "Point reads that found the key.")
      .Add(engine.gets_found);
  out.Counter("firn_engine_memtable_hits_total", "Point reads answered by memtables.")
      .Add(engine.memtable_hits);
  out.Counter("firn_engine_filter_checks_total", "Table filter lookups.").Add(engine.filter_checks);
  out.Counter("firn_engine_filter_useful_total", "Tables ruled out by their filter.")
      .Add(engine.filter_useful);
  out.Counter("firn_engine_filter_false_positives_total", "Table filter false positives.")
      .Add(engine.filter_false_positives);
  out.Counter("firn_engine_blocks_consulted_total", "Data blocks searched by point reads.")
      .Add(engine.blocks_consulted);
  out.Counter("firn_engine_cache_hits_total", "Block cache hits.").Add(engine.cache_hits);
  out.Counter("firn_engine_cache_misses_total", "Block cache misses.").Add(engine.cache_misses);
  out.Gauge("firn_engine_cache_bytes", "Block cache size.").Add(engine.cache_bytes);
  out.Counter("firn_engine_table_read_bytes_total", "Bytes read from tables.")
      .Add(engine.table_bytes_read);
}

void AddBlobFiles(MetricsText& out, const std::vector<BlobFileInfo>& files) {
  std::uint64_t bytes = 0;
  std::uint64_t garbage = 0;
  for (const BlobFileInfo& file : files) {
    bytes += file.size_bytes;
    garbage += file.garbage_bytes;
  }
  out.Gauge("firn_engine_blob_files", "Number of blob files, which hold the large values.");
  out.Add(files.size());
  out.Gauge("firn_engine_blob_bytes", "Total size of the blob files.");
  out.Add(bytes);
  out.Gauge("firn_engine_blob_garbage_bytes",
            "Estimated bytes in blob files that no table references.");
  out.Add(garbage);
}

void AddLevels(MetricsText& out, const std::vector<LevelInfo>& levels) {
  out.Gauge("firn_engine_level_tables", "Number of tables, by level.");
  for (const LevelInfo& level : levels) {
    out.Add(level.tables.size(), MetricLabel("level", std::to_string(level.level)));
  }
  out.Gauge("firn_engine_level_bytes",
            "Size of the tables and of the values that they reference, by level.");
  for (const LevelInfo& level : levels) {
    out.Add(level.total_bytes, MetricLabel("level", std::to_string(level.level)));
  }
}

void AddArchive(MetricsText& out, const ArchiveHealth& health) {
  const ArchiveStatus& archive = health.status;
  out.Gauge("firn_archive_lag_seconds", "Age of the oldest write that a restore would miss.")
      .Add(Seconds(archive.lag));
  out.Gauge("firn_archive_failing", "1 while archiving fails.").Add(archive.error ? 1 : 0);
  out.Gauge("firn_archive_duty_failing", "1 while this part of archiving fails.");
  for (const ArchiveDuty duty : kArchiveDuties) {
    out.Add(health.failures.contains(duty) ? 1 : 0, MetricLabel("duty", Describe(duty)));
  }
  out.Gauge("firn_archive_proof_age_seconds",
            "Time since the newest state was proved restorable; the lag before the first proof.")
      .Add(Seconds(health.proof_age.value_or(archive.lag)));
  out.Counter("firn_archive_losses_total", "How often objects were found missing or damaged.")
      .Add(health.losses);
  out.Gauge("firn_archive_stopped", "1 if another writer has taken the archive over.")
      .Add(archive.is_stopped ? 1 : 0);
  out.Counter("firn_archive_gaps_total", "Gaps that failures have left in the history.")
      .Add(archive.gaps);
  out.Gauge("firn_archive_backlog_bytes", "Size of the writes that await their upload.")
      .Add(archive.backlog_bytes);
  out.Gauge("firn_archive_local_bytes",
            "Size of the store's directory under a local limit, and otherwise of its tables.")
      .Add(archive.local_bytes);
  out.Gauge("firn_archive_cold_bytes", "Size of the tables that are only in the archive.")
      .Add(archive.cold_bytes);
  out.Counter("firn_archive_requests_total", "Requests to the object store, by kind.");
  out.Add(archive.read_requests, MetricLabel("kind", "read"));
  out.Add(archive.write_requests, MetricLabel("kind", "write"));
  out.Counter("firn_archive_bytes_total", "Traffic with the object store, by direction.");
  out.Add(archive.bytes_downloaded, MetricLabel("direction", "incoming"));
  out.Add(archive.bytes_uploaded, MetricLabel("direction", "outgoing"));
}

template <typename Cause, std::size_t Count>
void AddByCause(MetricsText& out, const std::array<std::uint64_t, Count>& counts,
                const std::string& labels = "", std::size_t first = 0) {
  const std::string others = labels.empty() ? "" : labels + ",";
  for (std::size_t i = 0; i < Count; ++i) {
    out.Add(counts[i], others + MetricLabel("cause", Name(static_cast<Cause>(i + first))));
  }
}

void AddPeers(MetricsText& out, const PeerTransportStatistics& peers) {
  const std::string incoming = MetricLabel("direction", "incoming");
  const std::string outgoing = MetricLabel("direction", "outgoing");
  out.Gauge("firn_peer_connections", "Open peer connections, without control connections.");
  out.Add(peers.incoming_open, incoming);
  out.Add(peers.outgoing_open, outgoing);
  out.Gauge("firn_peer_control_connections", "Open peer connections for heartbeats and votes.");
  out.Add(peers.incoming_control_open, incoming);
  out.Add(peers.outgoing_control_open, outgoing);
  out.Gauge("firn_peer_handshakes", "Incoming peer handshakes in progress.")
      .Add(peers.incoming_handshakes);
  out.Counter("firn_peer_dials_total", "Outgoing peer connection attempts.").Add(peers.dials);
  out.Counter("firn_peer_accepted_total", "Accepted peer connections.").Add(peers.accepted);
  out.Counter("firn_peer_accept_failures_total", "Failures to accept a peer connection.")
      .Add(peers.accept_failures);
  out.Counter("firn_peer_messages_total", "Peer messages, by direction.");
  out.Add(peers.frames_received, incoming);
  out.Add(peers.frames_sent, outgoing);
  out.Counter("firn_peer_bytes_total", "Peer traffic, excluding TLS overhead.");
  out.Add(peers.bytes_received, incoming);
  out.Add(peers.bytes_sent, outgoing);
  out.Counter("firn_peer_dropped_messages_total", "Dropped peer messages, by cause.");
  AddByCause<DropCause>(out, peers.drops);
  out.Counter("firn_peer_lost_connections_total", "Lost peer connections, by cause.");
  AddByCause<LossCause>(out, peers.losses);
  out.Counter("firn_peer_refused_handshakes_total", "Failed peer handshakes, by cause.");
  AddByCause<HandshakeError>(out, peers.refused_incoming, incoming, 1);
  AddByCause<HandshakeError>(out, peers.refused_outgoing, outgoing, 1);
}

void AddRpc(MetricsText& out, const RpcCounters& rpc) {
  out.Counter("firn_client_connections_accepted_total", "Accepted client connections.")
      .Add(rpc.connections_accepted);
  out.Counter("firn_client_connections_refused_total", "Refused client connections.")
      .Add(rpc.connections_refused);
  out.Counter("firn_logins_total", "Password logins, by result.");
  out.Add(rpc.access.logins_failed, MetricLabel("result", "failed"));
  out.Add(rpc.access.logins_succeeded, MetricLabel("result", "succeeded"));
  if (!rpc.access.refusals.empty()) {
    out.Counter("firn_access_refused_total", "Calls denied by access control, by reason.");
    for (const auto& [reason, count] : rpc.access.refusals) {
      out.Add(count, MetricLabel("reason", reason));
    }
  }
  if (rpc.calls.empty()) {
    return;
  }
  out.Counter("firn_client_calls_total", "Completed client calls, by method and status.");
  for (const auto& [call, count] : rpc.calls) {
    out.Add(count, MetricLabel("method", call.first) + "," + MetricLabel("status", call.second));
  }
}

void AddLimits(MetricsText& out, const std::vector<LimitCount>& limits) {
  out.Counter("firn_limit_reached_total", "How often each limit refused, dropped or delayed work.");
  for (const LimitCount& limit : limits) {
    out.Add(limit.times_reached, MetricLabel("limit", limit.name));
  }
}

void AddDatabase(MetricsText& out, const DatabaseCounts& database, const HoldStatus& holds) {
  out.Counter("firn_commits_total", "Commit calls that succeeded through this node.")
      .Add(database.commits);
  out.Counter("firn_commit_conflicts_total", "Commit calls that ended with a conflict.")
      .Add(database.conflicts);
  out.Gauge("firn_open_snapshots", "Snapshots that clients keep open on this node.")
      .Add(database.open_snapshots);
  out.Gauge("firn_change_polls", "Calls of Changes and Follow in progress.")
      .Add(database.change_polls);
  out.Gauge("firn_keyspaces", "Number of named keyspaces.").Add(database.keyspaces);
  out.Gauge("firn_holds", "Holds of transactions, by state; 0 except on the leader.");
  out.Add(holds.granted, MetricLabel("state", "granted"));
  out.Add(holds.waiting, MetricLabel("state", "waiting"));
  out.Gauge("firn_held_writes", "Writes that wait for a hold to end.").Add(holds.waiting_writes);
}

void AddProblems(MetricsText& out, const std::vector<HealthProblem>& problems) {
  out.Gauge("firn_problem", "1 while the node has this problem, which `firn status` explains.");
  for (std::size_t i = 0; i < static_cast<std::size_t>(ProblemKind::kCount); ++i) {
    const auto kind = static_cast<ProblemKind>(i);
    out.Add(std::ranges::count(problems, kind, &HealthProblem::kind) > 0 ? 1 : 0,
            MetricLabel("problem", DescribeProblem(kind).name));
  }
}

// What runs out gradually, so that an operator can alert earlier than the node does.
void AddMargins(MetricsText& out, const NodeReport& report) {
  if (report.disk) {
    out.Gauge("firn_disk_free_bytes", "Space that the node can still use on its data's volume.")
        .Add(report.disk->free_bytes);
    out.Gauge("firn_disk_used_bytes", "Space that all files take on the node's data volume.")
        .Add(report.disk->used_bytes);
  }
  out.Gauge("firn_oldest_snapshot_age_seconds",
            "Age of the oldest snapshot that a client keeps open on this node; 0 without one.")
      .Add(report.oldest_snapshot ? Seconds(report.oldest_snapshot->age) : 0);
  bool has_family = false;
  for (const auto& [port, certificate] : report.certificates) {
    if (!certificate.expiry) {
      continue;
    }
    if (!std::exchange(has_family, true)) {
      out.Gauge("firn_certificate_expiry_timestamp_seconds",
                "Unix time at which the port's certificate, or a CA that it needs, expires.");
    }
    out.Add(certificate.expiry->at.count(), MetricLabel("port", port));
  }
}

void AddClocks(MetricsText& out, const ClockStatus& clock) {
  out.Gauge("firn_clock_error_seconds", "This node's clock, less that of a majority of the voters.")
      .Add(Seconds(clock.own_error));
  out.Gauge("firn_clock_uncertainty_seconds",
            "How wrong expiry times may be because no majority of the clocks agrees.")
      .Add(Seconds(clock.uncertainty));
  out.Gauge("firn_clock_time_ahead_seconds",
            "How far the clocks have jumped ahead without a time server.")
      .Add(Seconds(clock.time_ahead));
}

}  // namespace

std::string RenderMetrics(const NodeReport& report) {
  MetricsText out;
  AddNode(out, report);
  AddRaft(out, report.replica);
  AddTimes(out, report.times);
  AddWrites(out, report.engine);
  AddReads(out, report.engine);
  AddLevels(out, report.levels);
  AddBlobFiles(out, report.blob_files);
  if (report.archive) {
    AddArchive(out, report.archive->health);
  }
  if (report.peers) {
    AddPeers(out, *report.peers);
  }
  AddRpc(out, report.rpc);
  if (!report.limits.empty()) {
    AddLimits(out, report.limits);
  }
  AddDatabase(out, report.database, report.replica.holds);
  AddClocks(out, report.replica.clock);
  AddProblems(out, DiagnoseHealth(report));
  AddMargins(out, report);
  return out.text();
}

}  // namespace firn::server
