// SPDX-License-Identifier: Apache-2.0
//
// Names follow the Prometheus conventions, which a test checks with promtool: base units, a _total
// suffix for counters, and help text. Labeled metrics list all label values from the start, so the
// first failure shows up as an increase.

#include "server/status/metrics_page.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "server/status/health_diagnosis.h"

namespace firn::server {

namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using Labels = std::vector<ClientMetric::Label>;

class Families {
 public:
  void Counter(std::string name, std::string help) {
    families_.push_back({std::move(name), std::move(help), MetricType::Counter, {}});
  }
  void Gauge(std::string name, std::string help) {
    families_.push_back({std::move(name), std::move(help), MetricType::Gauge, {}});
  }
  // Divides values by `per_unit` to get the base unit; by default, microseconds to seconds.
  void Histogram(std::string name, std::string help, const firn::Histogram::Values& values,
                 double per_unit = 1e6) {
    families_.push_back({std::move(name), std::move(help), MetricType::Histogram, {}});
    ClientMetric metric;
    std::uint64_t below = 0;
    for (std::size_t i = 0; i < values.bounds.size(); ++i) {
      below += values.counts[i];
      metric.histogram.bucket.push_back(
          {.cumulative_count = below,
           .upper_bound = static_cast<double>(values.bounds[i]) / per_unit});
    }
    metric.histogram.bucket.push_back({.cumulative_count = values.count(),
                                       .upper_bound = std::numeric_limits<double>::infinity()});
    metric.histogram.sample_count = values.count();
    metric.histogram.sample_sum = static_cast<double>(values.sum) / per_unit;
    families_.back().metric.push_back(std::move(metric));
  }
  // Adds a sample to the most recent family.
  template <typename Number>
  void Sample(Number number, Labels labels = {}) {
    MetricFamily& family = families_.back();
    ClientMetric metric;
    metric.label = std::move(labels);
    const auto value = static_cast<double>(number);
    (family.type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = value;
    family.metric.push_back(std::move(metric));
  }
  template <typename Number>
  void Counter(std::string name, std::string help, Number number) {
    Counter(std::move(name), std::move(help));
    Sample(number);
  }
  template <typename Number>
  void Gauge(std::string name, std::string help, Number number) {
    Gauge(std::move(name), std::move(help));
    Sample(number);
  }

  std::string Text() const { return prometheus::TextSerializer().Serialize(families_); }

 private:
  std::vector<MetricFamily> families_;
};

void AddNode(Families& all, const NodeReport& report) {
  all.Gauge("firn_info", "Node identity and version; always 1.");
  all.Sample(1, {{"version", report.version},
                 {"cluster", FormatId(report.identity.cluster)},
                 {"node", std::to_string(report.identity.node.value)},
                 {"durability", report.durability}});
  all.Gauge("firn_uptime_seconds", "Time since the node started.", report.uptime.count());
  all.Gauge("firn_ready", "1 if the node is ready for requests.",
            WhyNotReady(report).empty() ? 1 : 0);
  all.Gauge("firn_failed", "1 if the node stopped after a fatal error.",
            report.replica.failure ? 1 : 0);
}

void AddRaft(Families& all, const ReplicaStatus& replica) {
  const RaftRole role = replica.raft.role;
  all.Gauge("firn_raft_leader", "1 if this node is the leader.", role == RaftRole::kLeader ? 1 : 0);
  all.Gauge("firn_raft_leader_known", "1 while a leader is known.",
            replica.raft.leader == NodeId{} ? 0 : 1);
  all.Gauge("firn_raft_term", "Current Raft term.", replica.raft.hard.term.value);
  all.Gauge("firn_raft_commit_index", "Last entry known to be committed.",
            replica.raft.hard.commit.value);
  all.Gauge("firn_raft_durable_index", "Last entry synced on this node.", replica.durable.value);
  all.Gauge("firn_raft_applied_index", "Last entry applied on this node.", replica.applied.value);
  all.Gauge("firn_raft_waiting_bytes", "Size of accepted commands not yet applied.",
            replica.waiting_bytes);
  all.Gauge("firn_raft_write_overdue_ticks", "Ticks for which a log write has been stalled.",
            replica.write_overdue_ticks);
  all.Gauge("firn_disk_full", "1 if the node is waiting for disk space.",
            replica.needs_space ? 1 : 0);
  all.Gauge("firn_raft_members", "Cluster members, by kind.");
  all.Sample(std::ranges::count(replica.members, false, &MemberStatus::is_learner),
             {{"kind", "voter"}});
  all.Sample(std::ranges::count(replica.members, true, &MemberStatus::is_learner),
             {{"kind", "learner"}});
  if (role != RaftRole::kLeader) {
    return;
  }
  all.Gauge("firn_raft_member_match_index", "Last entry replicated to each member (leader only).");
  for (const MemberStatus& member : replica.members) {
    all.Sample(member.match.value, {{"member", std::to_string(member.id.value)}});
  }
}

void AddTimes(Families& all, const Measured& times) {
  all.Histogram("firn_raft_log_write_seconds", "Latency of Raft log writes, including sync.",
                times.log_writes);
  all.Histogram("firn_raft_apply_seconds", "Latency of applying a log entry.", times.applies);
  all.Histogram("firn_raft_group_commands", "Commands per log entry.", times.groups, 1);
  all.Histogram("firn_client_write_seconds", "Latency of client writes.", times.writes);
  all.Histogram("firn_client_read_seconds", "Latency of client reads.", times.reads);
}

void AddWrites(Families& all, const Statistics& engine) {
  all.Counter("firn_engine_writes_total", "Batches and single operations applied.", engine.writes);
  all.Counter("firn_engine_user_bytes_total", "Key and value bytes written.", engine.user_bytes);
  all.Gauge("firn_engine_memtable_bytes", "Memory used by memtables.", engine.memtable_bytes);
  all.Counter("firn_engine_write_delays_total", "Writes that were throttled or stalled.",
              engine.write_delays);
  all.Counter("firn_engine_write_delay_seconds_total", "Time spent in write stalls, by cause.");
  all.Sample(Seconds(engine.delay_memtables), {{"cause", "memtables"}});
  all.Sample(Seconds(engine.delay_level0), {{"cause", "level0"}});
  all.Sample(Seconds(engine.delay_debt), {{"cause", "debt"}});
  all.Counter("firn_engine_flushes_total", "Memtable flushes.", engine.flushes);
  all.Counter("firn_engine_flush_written_bytes_total", "Bytes written by flushes.",
              engine.flush_bytes_written);
  all.Counter("firn_engine_compactions_total", "Completed compactions.", engine.compactions);
  all.Gauge("firn_engine_compactions_pending", "Pending compactions.", engine.compactions_pending);
  all.Counter("firn_engine_compaction_read_bytes_total", "Bytes read by compactions.",
              engine.compaction_bytes_read);
  all.Counter("firn_engine_compaction_written_bytes_total", "Bytes written by compactions.",
              engine.compaction_bytes_written);
  all.Counter("firn_engine_compaction_dropped_entries_total", "Versions and tombstones dropped.",
              engine.compaction_entries_dropped);
}

void AddReads(Families& all, const Statistics& engine) {
  all.Counter("firn_engine_gets_total", "Point reads.", engine.gets);
  all.Counter("firn_engine_gets_found_total", "Point reads that found the key.", engine.gets_found);
  all.Counter("firn_engine_memtable_hits_total", "Point reads answered by memtables.",
              engine.memtable_hits);
  all.Counter("firn_engine_filter_checks_total", "Table filter lookups.", engine.filter_checks);
  all.Counter("firn_engine_filter_useful_total", "Tables ruled out by their filter.",
              engine.filter_useful);
  all.Counter("firn_engine_filter_false_positives_total", "Table filter false positives.",
              engine.filter_false_positives);
  all.Counter("firn_engine_blocks_consulted_total", "Data blocks searched by point reads.",
              engine.blocks_consulted);
  all.Counter("firn_engine_cache_hits_total", "Block cache hits.", engine.cache_hits);
  all.Counter("firn_engine_cache_misses_total", "Block cache misses.", engine.cache_misses);
  all.Gauge("firn_engine_cache_bytes", "Block cache size.", engine.cache_bytes);
  all.Counter("firn_engine_table_read_bytes_total", "Bytes read from tables.",
              engine.table_bytes_read);
}

void AddLevels(Families& all, const std::vector<LevelInfo>& levels) {
  all.Gauge("firn_engine_level_tables", "Number of tables, by level.");
  for (const LevelInfo& level : levels) {
    all.Sample(level.tables.size(), {{"level", std::to_string(level.level)}});
  }
  all.Gauge("firn_engine_level_bytes", "Total table size, by level.");
  for (const LevelInfo& level : levels) {
    all.Sample(level.total_bytes, {{"level", std::to_string(level.level)}});
  }
}

template <typename Cause, std::size_t Count>
void AddByCause(Families& all, const std::array<std::uint64_t, Count>& counts,
                const Labels& labels = {}, std::size_t first = 0) {
  for (std::size_t i = 0; i < Count; ++i) {
    Labels with_cause = labels;
    with_cause.push_back({"cause", std::string(Name(static_cast<Cause>(i + first)))});
    all.Sample(counts[i], std::move(with_cause));
  }
}

void AddPeers(Families& all, const PeerTransportStatistics& peers) {
  const Labels incoming{{"direction", "incoming"}};
  const Labels outgoing{{"direction", "outgoing"}};
  all.Gauge("firn_peer_connections", "Open peer connections.");
  all.Sample(peers.incoming_open, incoming);
  all.Sample(peers.outgoing_open, outgoing);
  all.Gauge("firn_peer_handshakes", "Incoming peer handshakes in progress.",
            peers.incoming_handshakes);
  all.Counter("firn_peer_dials_total", "Outgoing peer connection attempts.", peers.dials);
  all.Counter("firn_peer_accepted_total", "Accepted peer connections.", peers.accepted);
  all.Counter("firn_peer_accept_failures_total", "Failures to accept a peer connection.",
              peers.accept_failures);
  all.Counter("firn_peer_messages_total", "Peer messages, by direction.");
  all.Sample(peers.frames_received, incoming);
  all.Sample(peers.frames_sent, outgoing);
  all.Counter("firn_peer_bytes_total", "Peer traffic, excluding TLS overhead.");
  all.Sample(peers.bytes_received, incoming);
  all.Sample(peers.bytes_sent, outgoing);
  all.Counter("firn_peer_dropped_messages_total", "Dropped peer messages, by cause.");
  AddByCause<DropCause>(all, peers.drops);
  all.Counter("firn_peer_lost_connections_total", "Lost peer connections, by cause.");
  AddByCause<LossCause>(all, peers.losses);
  all.Counter("firn_peer_refused_handshakes_total", "Failed peer handshakes, by cause.");
  AddByCause<HandshakeError>(all, peers.refused_incoming, incoming, 1);
  AddByCause<HandshakeError>(all, peers.refused_outgoing, outgoing, 1);
}

void AddRpc(Families& all, const RpcCounters& rpc) {
  all.Counter("firn_client_connections_accepted_total", "Accepted client connections.",
              rpc.connections_accepted);
  all.Counter("firn_client_connections_refused_total", "Refused client connections.",
              rpc.connections_refused);
  all.Counter("firn_logins_total", "Password logins, by result.");
  all.Sample(rpc.access.logins_failed, {{"result", "failed"}});
  all.Sample(rpc.access.logins_succeeded, {{"result", "succeeded"}});
  if (!rpc.access.refusals.empty()) {
    all.Counter("firn_access_refused_total", "Calls denied by access control, by reason.");
    for (const auto& [reason, count] : rpc.access.refusals) {
      all.Sample(count, {{"reason", reason}});
    }
  }
  if (rpc.calls.empty()) {
    return;
  }
  all.Counter("firn_client_calls_total", "Completed client calls, by method and status.");
  for (const auto& [call, count] : rpc.calls) {
    all.Sample(count, {{"method", call.first}, {"status", call.second}});
  }
}

}  // namespace

std::string RenderMetrics(const NodeReport& report) {
  Families all;
  AddNode(all, report);
  AddRaft(all, report.replica);
  AddTimes(all, report.times);
  AddWrites(all, report.engine);
  AddReads(all, report.engine);
  AddLevels(all, report.levels);
  if (report.peers) {
    AddPeers(all, *report.peers);
  }
  AddRpc(all, report.rpc);
  return all.Text();
}

}  // namespace firn::server
