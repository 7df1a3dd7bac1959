// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_pages.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <utility>

#include "base/check.h"
#include "db/version/key_scale.h"

namespace firn::server {

// --- Routing and serving.

namespace {

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr const char* kIndex =
    "firn node\n\n"
    "/metrics        Prometheus metrics\n"
    "/livez          200 unless the node has failed\n"
    "/readyz         200 if the node is ready for requests\n"
    "/api/v1/status  node status as JSON\n";

constexpr const char* kHtml =
#include "node_page.html.inc"
    ;

// Returns "" if the node is ready for requests.
std::string WhyNotReady(const NodeReport& report) {
  return ReadinessProblem(report).value_or(HealthProblem{}).reason;
}

HttpResponse HealthPage(const std::string& problem) {
  return {.status = problem.empty() ? 200 : 503,
          .type = kText,
          .body = (problem.empty() ? "ok" : problem) + "\n"};
}

HttpResponse Page(const HttpRequest& request, const std::function<NodeReport()>& report) {
  if (request.method != "GET" && request.method != "HEAD") {
    return {.status = 405, .type = kText, .body = "method not allowed: use GET or HEAD\n"};
  }
  if (request.path == "/") {
    return request.Header("accept").find("text/html") == std::string_view::npos
               ? HttpResponse{.type = kText, .body = kIndex}
               : HttpResponse{.type = "text/html; charset=utf-8", .body = kHtml};
  }
  if (request.path == "/metrics") {
    return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = RenderMetrics(report())};
  }
  if (request.path == "/api/v1/status") {
    return {.body = RenderStatus(report(), request.query == "charts=true")};
  }
  if (request.path == "/livez") {
    const NodeReport now = report();
    return HealthPage(now.replica.failure ? WhyNotReady(now) : "");
  }
  if (request.path == "/readyz") {
    return HealthPage(WhyNotReady(report()));
  }
  return {.status = 404, .type = kText, .body = kIndex};
}

}  // namespace

Result<std::unique_ptr<NodePages>> NodePages::Start(std::unique_ptr<ClientListener> listener,
                                                    const Clock& clock,
                                                    const std::function<NodeReport()>& report) {
  std::unique_ptr<NodePages> pages(new NodePages(std::move(listener)));
  const auto handle = [&renderer = pages->renderer_, report](
                          const HttpRequest& request,
                          const std::shared_ptr<ResponseWriter>& writer) {
    renderer.Post([request, writer, report] { writer->Send(Page(request, report)); });
  };
  FIRN_TRY_ASSIGN(pages->loop_, EventLoop::Start("firn-pages", clock));
  FIRN_TRY_ASSIGN(
      pages->server_,
      HttpServer::Start(
          {.loop = *pages->loop_, .clock = clock, .handle = handle, .limits = kPageLimits}));
  // Exceeds the server's limit, because the server evicts where the listener would reject.
  const std::size_t limit = 2 * kPageLimits.connections_max;
  pages->listener_->Start(clock, {.total = limit, .per_client = limit},
                          std::bind_front(&HttpServer::Serve, pages->server_.get()));
  return pages;
}

// --- Metrics page.
//
// Names follow the Prometheus conventions, which a test checks with promtool: base units, a _total
// suffix for counters, and help text. Labeled metrics list all label values from the start, so the
// first failure shows up as an increase.

namespace {

using prometheus::ClientMetric;
using prometheus::MetricFamily;
using prometheus::MetricType;
using Labels = std::vector<ClientMetric::Label>;

double Seconds(std::chrono::nanoseconds duration) {
  return std::chrono::duration<double>(duration).count();
}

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

// --- Status page.

namespace {

using Json = nlohmann::ordered_json;

Json HealthJson(const NodeReport& report) {
  const std::vector<HealthProblem> problems = DiagnoseHealth(report);
  Json list = Json::array();
  for (const HealthProblem& problem : problems) {
    list.push_back({{"reason", problem.reason}, {"next_step", problem.next_step}});
  }
  return {{"state", problems.empty() ? "healthy" : problems.front().state}, {"problems", list}};
}

Json MembersJson(const NodeReport& report) {
  constexpr std::array kReplicationNames = {"current", "lagging", "snapshot", "unreachable"};
  const RaftState& raft = report.replica.raft;
  Json members = Json::array();
  for (const MemberStatus& member : report.replica.members) {
    members.push_back({{"id", member.id.value},
                       {"directory", member.member.directory},
                       {"peer_address", member.member.peer_address},
                       {"client_address", member.member.client_address},
                       {"is_learner", member.is_learner}});
    if (raft.role == RaftRole::kLeader) {
      members.back()["match"] = member.match.value;
      members.back()["is_active"] = member.is_active;
      members.back()["gets_snapshot"] = member.gets_snapshot;
      members.back()["lag"] = std::max(raft.hard.commit, member.match).value - member.match.value;
      if (const auto state = report.activity.members.find(member.id);
          state != report.activity.members.end()) {
        members.back()["replication"] = kReplicationNames[static_cast<std::size_t>(state->second)];
      }
    }
  }
  return members;
}

// Groups neighbors in a large level to bound the response. Positions derive from keys, which this
// page must not reveal, so they are no more precise than the drawing needs.
Json SpansJson(const LevelInfo& level, const KeyScale& scale) {
  constexpr std::size_t kSpansMax = 128;
  const std::size_t group = level.sorted ? (level.tables.size() + kSpansMax - 1) / kSpansMax : 1;
  Json spans = Json::array();
  for (std::size_t begin = 0; begin < level.tables.size(); begin += group) {
    if (group == 1 && level.tables[begin].entries == 0) {
      continue;
    }
    const std::size_t end = std::min(begin + group, level.tables.size());
    std::uint64_t bytes = 0;
    for (std::size_t i = begin; i < end; ++i) {
      bytes += level.tables[i].size_bytes;
    }
    const KeyScale::Span span =
        scale.SpanOf(level.tables[begin].min_key, level.tables[end - 1].max_key);
    spans.push_back({{"left", std::round(span.left * 1000) / 1000},
                     {"right", std::round(span.right * 1000) / 1000},
                     {"tables", end - begin},
                     {"bytes", bytes}});
  }
  return spans;
}

Json LevelsJson(const std::vector<LevelInfo>& levels, bool with_spans) {
  Json json = Json::array();
  std::vector<KeyScale::Range> ranges;
  for (const LevelInfo& level : levels) {
    json.push_back({{"level", level.level},
                    {"tables", level.tables.size()},
                    {"total_bytes", level.total_bytes},
                    {"max_bytes", level.max_bytes}});
    for (const TableInfo& table : level.tables) {
      ranges.push_back({table.min_key, table.max_key, table.entries});
    }
  }
  if (with_spans) {
    const KeyScale scale(ranges);
    for (std::size_t i = 0; i < levels.size(); ++i) {
      json[i]["spans"] = SpansJson(levels[i], scale);
    }
  }
  return json;
}

Json OperationsJson(const std::vector<OperationTotals>& operations) {
  Json json = Json::object();
  for (const OperationTotals& operation : operations) {
    if (operation.count == 0) {
      continue;
    }
    Json& row = json[std::string(operation.kind)];
    row = {{"count", operation.count}, {"errors", operation.errors}};
    if (operation.latency.count() > 0) {
      row["p50_us"] = operation.latency.Quantile(0.5);
      row["p99_us"] = operation.latency.Quantile(0.99);
    }
  }
  return json;
}

Json ActivityJson(const ActivitySample& sample) {
  return {{"seconds", Seconds(sample.time)},
          {"requests", OperationsJson(sample.requests)},
          {"stages", OperationsJson(sample.stages)},
          {"stall_seconds",
           {{"memtables", Seconds(sample.stalls[0])},
            {"level0", Seconds(sample.stalls[1])},
            {"debt", Seconds(sample.stalls[2])}}},
          {"written_bytes", sample.written_bytes}};
}

}  // namespace

std::string RenderStatus(const NodeReport& report, bool with_charts) {
  const ReplicaStatus& replica = report.replica;
  const Statistics& engine = report.engine;
  const Json delays = {
      {{"cause", "flushes are behind"}, {"seconds", Seconds(engine.delay_memtables)}},
      {{"cause", "level 0 is behind"}, {"seconds", Seconds(engine.delay_level0)}},
      {{"cause", "deeper levels are behind"}, {"seconds", Seconds(engine.delay_debt)}}};
  std::string causes;
  for (const std::string& cause : report.slow_because) {
    causes += (causes.empty() ? "" : "; ") + cause;
  }
  const std::string reason = WhyNotReady(report);
  Json status = {{"version", report.version},
                 {"cluster", FormatId(report.identity.cluster)},
                 {"node", report.identity.node.value},
                 {"directory", FormatId(report.identity.directory)},
                 {"durability", report.durability},
                 {"uptime_seconds", report.uptime.count()},
                 {"is_ready", reason.empty()},
                 {"reason", reason},
                 {"slow_because", causes},
                 {"role", Name(replica.raft.role)},
                 {"term", replica.raft.hard.term.value},
                 {"leader", replica.raft.leader.value},
                 {"commit", replica.raft.hard.commit.value},
                 {"durable", replica.durable.value},
                 {"applied", replica.applied.value},
                 {"checksum", FormatId(replica.checksum)},
                 {"waiting_bytes", replica.waiting_bytes},
                 {"failure", replica.failure ? Json(replica.failure->Describe()) : Json()},
                 {"members", MembersJson(report)},
                 {"levels", LevelsJson(report.levels, with_charts)},
                 {"written_bytes", engine.user_bytes},
                 {"delays", delays},
                 {"write_amplification", engine.WriteAmplification()},
                 {"read_amplification", engine.ReadAmplification()},
                 {"memtable_bytes", engine.memtable_bytes},
                 {"disk", nullptr},
                 {"health", HealthJson(report)},
                 {"recent", ActivityJson(report.activity.recent)}};
  if (report.disk) {
    status["disk"] = {{"used_bytes", report.disk->used_bytes},
                      {"free_bytes", report.disk->free_bytes}};
  }
  if (with_charts) {
    Json& history = status["history"] = Json::array();
    for (const auto& step : report.activity.history) {
      history.push_back(ActivityJson(*step));
    }
  }
  // Paths in error messages may not be valid UTF-8, on which the default handler throws.
  return status.dump(with_charts ? -1 : 2, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace firn::server
