// SPDX-License-Identifier: Apache-2.0
#include "server/http/node_pages.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <limits>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "base/json_writer.h"
#include "rpc/event_loop.h"
#include "rpc/support/worker_pool.h"
#include "server/http/http_server.h"
#include "server/http/node_report.h"

namespace firn::server {

// --- Routing and serving.

namespace {

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr const char* kIndex =
    "firn node\n\n"
    "/metrics        for Prometheus\n"
    "/livez          200 while the process works\n"
    "/readyz         200 while the node should be sent requests\n"
    "/api/v1/status  who it is and where it stands, in JSON\n";

HttpResponse Livez(const NodeReport& report) {
  const bool has_failed = report.replica.failure.has_value();
  return {.status = has_failed ? 503 : 200,
          .type = kText,
          .body = has_failed ? WhyNotReady(report) + "\n" : "ok\n"};
}

HttpResponse Readyz(const NodeReport& report) {
  const std::string reason = WhyNotReady(report);
  return {.status = reason.empty() ? 200 : 503,
          .type = kText,
          .body = (reason.empty() ? "ok" : reason) + "\n"};
}

HttpResponse Page(const HttpRequest& request, const std::function<NodeReport()>& report) {
  if (request.method != "GET" && request.method != "HEAD") {
    return {.status = 405, .type = kText, .body = "pages are asked for with GET\n"};
  }
  if (request.path == "/") {
    return request.Header("accept").find("text/html") == std::string_view::npos
               ? HttpResponse{.type = kText, .body = kIndex}
               : HttpResponse{.type = "text/html; charset=utf-8", .body = std::string(NodePage())};
  }
  if (request.path == "/metrics") {
    return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = RenderMetrics(report())};
  }
  if (request.path == "/api/v1/status") {
    return {.body = RenderStatus(report())};
  }
  if (request.path == "/livez") {
    return Livez(report());
  }
  if (request.path == "/readyz") {
    return Readyz(report());
  }
  return {.status = 404, .type = kText, .body = kIndex};
}

}  // namespace

// Shuts down in reverse order: listener, renderer, server.
class NodePages::Implementation {
 public:
  explicit Implementation(Setup setup) : setup_(std::move(setup)) {}
  ~Implementation() { setup_.listener->Stop(); }

  Result<void> Start() {
    FIRN_TRY_ASSIGN(loop_, EventLoop::Start("firn-pages", setup_.clock));
    FIRN_TRY_ASSIGN(server_, HttpServer::Start({.loop = *loop_,
                                                .clock = setup_.clock,
                                                .handle =
                                                    [this](const HttpRequest& request,
                                                           std::shared_ptr<ResponseWriter> writer) {
                                                      Handle(request, std::move(writer));
                                                    },
                                                .limits = setup_.limits}));
    // Exceeds the server's limit, because the server evicts where the listener would reject.
    const std::size_t limit = 2 * setup_.limits.connections_max;
    setup_.listener->Start(setup_.clock, {.total = limit, .per_client = limit},
                           std::bind_front(&HttpServer::Serve, server_.get()));
    return {};
  }

  const std::string& address() const { return setup_.listener->address(); }

 private:
  // Renders off the loop, because a report takes engine locks.
  void Handle(const HttpRequest& request, std::shared_ptr<ResponseWriter> writer) {
    renderer_.Post([this, request, writer = std::move(writer)] {
      writer->Send(Page(request, setup_.report));
    });
  }

  const Setup setup_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<HttpServer> server_;
  WorkerPool renderer_{"firn-render", 1};
};

Result<std::unique_ptr<NodePages>> NodePages::Start(Setup setup) {
  auto implementation = std::make_unique<Implementation>(std::move(setup));
  FIRN_TRY(implementation->Start());
  return std::unique_ptr<NodePages>(new NodePages(std::move(implementation)));
}

NodePages::NodePages(std::unique_ptr<Implementation> implementation)
    : implementation_(std::move(implementation)) {}
NodePages::~NodePages() = default;

const std::string& NodePages::address() const { return implementation_->address(); }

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

  std::string Text() const {
    std::ostringstream out;
    prometheus::TextSerializer().Serialize(out, families_);
    return std::move(out).str();
  }

 private:
  std::vector<MetricFamily> families_;
};

void AddNode(Families& all, const NodeReport& report) {
  all.Gauge("firn_info", "Always 1; who this is.");
  all.Sample(1, {{"version", report.version},
                 {"cluster", FormatId(report.identity.cluster)},
                 {"node", std::to_string(report.identity.node.value)},
                 {"durability", report.durability}});
  all.Gauge("firn_uptime_seconds", "Since the node was started.", report.uptime.count());
  all.Gauge("firn_ready", "1 while the node should be sent requests.",
            WhyNotReady(report).empty() ? 1 : 0);
  all.Gauge("firn_failed", "1 once the node has stopped taking part.",
            report.replica.failure ? 1 : 0);
}

void AddRaft(Families& all, const ReplicaStatus& replica) {
  const RaftRole role = replica.raft.role;
  all.Gauge("firn_raft_leader", "1 on the node that leads.", role == RaftRole::kLeader ? 1 : 0);
  all.Gauge("firn_raft_leader_known", "1 while a leader is known.",
            replica.raft.leader == NodeId{} ? 0 : 1);
  all.Gauge("firn_raft_term", "Term of Raft.", replica.raft.hard.term.value);
  all.Gauge("firn_raft_commit_index", "Last entry known to be committed.",
            replica.raft.hard.commit.value);
  all.Gauge("firn_raft_durable_index", "Last entry synced on this node.", replica.durable.value);
  all.Gauge("firn_raft_applied_index", "Last entry applied on this node.", replica.applied.value);
  all.Gauge("firn_raft_waiting_bytes", "Commands taken and not applied yet.",
            replica.waiting_bytes);
  all.Gauge("firn_raft_write_overdue_ticks", "For how long a write to the log has not returned.",
            replica.write_overdue_ticks);
  all.Gauge("firn_disk_full", "1 while the node waits for space on its disk.",
            replica.needs_space ? 1 : 0);
  all.Gauge("firn_raft_members", "Members, by what they are.");
  std::uint64_t learners = 0;
  for (const MemberStatus& member : replica.members) {
    learners += member.is_learner ? 1 : 0;
  }
  all.Sample(replica.members.size() - learners, {{"kind", "voter"}});
  all.Sample(learners, {{"kind", "learner"}});
  if (role != RaftRole::kLeader) {
    return;
  }
  all.Gauge("firn_raft_member_match_index", "Last entry a member has written, by its leader.");
  for (const MemberStatus& member : replica.members) {
    all.Sample(member.match.value, {{"member", std::to_string(member.id.value)}});
  }
}

void AddTimes(Families& all, const Measured& times) {
  all.Histogram("firn_raft_log_write_seconds", "Until a write to the log is durable here.",
                times.log_writes);
  all.Histogram("firn_raft_apply_seconds", "Time to apply an entry of the log.", times.applies);
  all.Histogram("firn_raft_group_commands", "Commands that share an entry of the log.",
                times.groups, 1);
  all.Histogram("firn_client_write_seconds", "Time of calls that write.", times.writes);
  all.Histogram("firn_client_read_seconds", "Time of calls that read.", times.reads);
}

void AddWrites(Families& all, const Statistics& engine) {
  all.Counter("firn_engine_writes_total", "Batches and single operations applied.", engine.writes);
  all.Counter("firn_engine_user_bytes_total", "Keys and values of those.", engine.user_bytes);
  all.Gauge("firn_engine_memtable_bytes", "Held by memtables.", engine.memtable_bytes);
  all.Counter("firn_engine_write_delays_total", "Writes that were slowed or stopped.",
              engine.write_delays);
  all.Counter("firn_engine_write_delay_seconds_total", "For how long in all, by cause.");
  all.Sample(Seconds(engine.delay_memtables), {{"cause", "memtables"}});
  all.Sample(Seconds(engine.delay_level0), {{"cause", "level0"}});
  all.Sample(Seconds(engine.delay_debt), {{"cause", "debt"}});
  all.Counter("firn_engine_flushes_total", "Memtables written to tables.", engine.flushes);
  all.Counter("firn_engine_flush_written_bytes_total", "Bytes of those tables.",
              engine.flush_bytes_written);
  all.Counter("firn_engine_compactions_total", "Compactions done.", engine.compactions);
  all.Gauge("firn_engine_compactions_pending", "Compactions that are due.",
            engine.compactions_pending);
  all.Counter("firn_engine_compaction_read_bytes_total", "Read by compactions.",
              engine.compaction_bytes_read);
  all.Counter("firn_engine_compaction_written_bytes_total", "Written by compactions.",
              engine.compaction_bytes_written);
  all.Counter("firn_engine_compaction_dropped_entries_total", "Versions and tombstones dropped.",
              engine.compaction_entries_dropped);
}

void AddReads(Families& all, const Statistics& engine) {
  all.Counter("firn_engine_gets_total", "Point reads.", engine.gets);
  all.Counter("firn_engine_gets_found_total", "Point reads that found the key.", engine.gets_found);
  all.Counter("firn_engine_memtable_hits_total", "Point reads answered by memtables.",
              engine.memtable_hits);
  all.Counter("firn_engine_filter_checks_total", "Tables asked by their filter.",
              engine.filter_checks);
  all.Counter("firn_engine_filter_useful_total", "Tables ruled out by their filter.",
              engine.filter_useful);
  all.Counter("firn_engine_filter_false_positives_total",
              "Tables not ruled out that did not have the key.", engine.filter_false_positives);
  all.Counter("firn_engine_blocks_consulted_total", "Data blocks searched by point reads.",
              engine.blocks_consulted);
  all.Counter("firn_engine_cache_hits_total", "Blocks found in the cache.", engine.cache_hits);
  all.Counter("firn_engine_cache_misses_total", "Blocks not found in the cache.",
              engine.cache_misses);
  all.Gauge("firn_engine_cache_bytes", "Held by the cache.", engine.cache_bytes);
  all.Counter("firn_engine_table_read_bytes_total", "Read from tables.", engine.table_bytes_read);
}

void AddLevels(Families& all, const std::vector<LevelInfo>& levels) {
  all.Gauge("firn_engine_level_tables", "Tables of a level.");
  for (const LevelInfo& level : levels) {
    all.Sample(level.tables.size(), {{"level", std::to_string(level.level)}});
  }
  all.Gauge("firn_engine_level_bytes", "Bytes of a level's tables.");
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
  all.Gauge("firn_peer_connections", "Open connections between nodes.");
  all.Sample(peers.incoming_open, incoming);
  all.Sample(peers.outgoing_open, outgoing);
  all.Gauge("firn_peer_handshakes", "Connections accepted from nodes and not open yet.",
            peers.incoming_handshakes);
  all.Counter("firn_peer_dials_total", "Attempts to connect to nodes.", peers.dials);
  all.Counter("firn_peer_accepted_total", "Connections accepted.", peers.accepted);
  all.Counter("firn_peer_accept_failures_total", "Connections that could not be accepted.",
              peers.accept_failures);
  all.Counter("firn_peer_messages_total", "Messages between nodes.");
  all.Sample(peers.frames_received, incoming);
  all.Sample(peers.frames_sent, outgoing);
  all.Counter("firn_peer_bytes_total", "Bytes between nodes, before TLS.");
  all.Sample(peers.bytes_received, incoming);
  all.Sample(peers.bytes_sent, outgoing);
  all.Counter("firn_peer_dropped_messages_total", "Messages not sent, by cause.");
  AddByCause<DropCause>(all, peers.drops);
  all.Counter("firn_peer_lost_connections_total", "Open connections that ended, by cause.");
  AddByCause<LossCause>(all, peers.losses);
  all.Counter("firn_peer_refused_handshakes_total", "Handshakes that failed, by cause.");
  AddByCause<HandshakeError>(all, peers.refused_incoming, incoming, 1);
  AddByCause<HandshakeError>(all, peers.refused_outgoing, outgoing, 1);
}

void AddRpc(Families& all, const RpcCounters& rpc) {
  all.Counter("firn_client_connections_accepted_total", "Connections of clients accepted.",
              rpc.connections_accepted);
  all.Counter("firn_client_connections_refused_total", "Connections of clients refused.",
              rpc.connections_refused);
  all.Counter("firn_logins_total", "Logins by password, by result.");
  all.Sample(rpc.access.logins_failed, {{"result", "failed"}});
  all.Sample(rpc.access.logins_succeeded, {{"result", "succeeded"}});
  if (!rpc.access.refusals.empty()) {
    all.Counter("firn_access_refused_total", "Calls that access control refused, by reason.");
    for (const auto& [reason, count] : rpc.access.refusals) {
      all.Sample(count, {{"reason", reason}});
    }
  }
  if (rpc.calls.empty()) {
    return;
  }
  all.Counter("firn_client_calls_total", "Calls of clients, by method and status.");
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

void WriteMember(JsonWriter& json, const MemberStatus& member, bool is_leaders_view) {
  json.BeginObject();
  json.Integer("id", member.id.value);
  json.Text("directory", member.member.directory);
  json.Text("peer_address", member.member.peer_address);
  json.Text("client_address", member.member.client_address);
  json.Boolean("is_learner", member.is_learner);
  if (is_leaders_view) {
    json.Integer("match", member.match.value);
    json.Boolean("is_active", member.is_active);
    json.Boolean("gets_snapshot", member.gets_snapshot);
  }
  json.EndObject();
}

void WriteRaft(JsonWriter& json, const ReplicaStatus& replica) {
  json.Text("role", Name(replica.raft.role));
  json.Integer("term", replica.raft.hard.term.value);
  json.Integer("leader", replica.raft.leader.value);
  json.Integer("commit", replica.raft.hard.commit.value);
  json.Integer("durable", replica.durable.value);
  json.Integer("applied", replica.applied.value);
  json.Text("checksum", FormatId(replica.checksum));
  json.Integer("waiting_bytes", replica.waiting_bytes);
  if (replica.failure) {
    json.Text("failure", replica.failure->Describe());
  } else {
    json.Null("failure");
  }
  json.BeginArray("members");
  for (const MemberStatus& member : replica.members) {
    WriteMember(json, member, replica.raft.role == RaftRole::kLeader);
  }
  json.EndArray();
}

void WriteLevels(JsonWriter& json, const std::vector<LevelInfo>& levels) {
  json.BeginArray("levels");
  for (const LevelInfo& level : levels) {
    json.BeginObject();
    json.SignedInteger("level", level.level);
    json.Integer("tables", level.tables.size());
    json.Integer("total_bytes", level.total_bytes);
    json.Integer("max_bytes", level.max_bytes);
    json.EndObject();
  }
  json.EndArray();
}

void WriteDelays(JsonWriter& json, const Statistics& engine) {
  const std::pair<const char*, std::chrono::nanoseconds> delays[] = {
      {"flushes are behind", engine.delay_memtables},
      {"level 0 is behind", engine.delay_level0},
      {"deeper levels are behind", engine.delay_debt}};
  json.BeginArray("delays");
  for (const auto& [cause, time] : delays) {
    json.BeginObject();
    json.Text("cause", cause);
    json.Real("seconds", std::chrono::duration<double>(time).count());
    json.EndObject();
  }
  json.EndArray();
}

}  // namespace

std::string WhyNotReady(const NodeReport& report) {
  if (report.replica.failure) {
    return "the node has stopped taking part: " + report.replica.failure->Describe();
  }
  if (!report.awaits.empty()) {
    return report.awaits;
  }
  const auto is_this = [&](const MemberStatus& member) {
    return member.id == report.identity.node;
  };
  if (const auto& members = report.replica.members;
      report.was_removed || (!members.empty() && std::ranges::none_of(members, is_this))) {
    return "the node was removed from its cluster: delete its data, and start it with --join";
  }
  if (!report.claimed_by.empty()) {
    return report.claimed_by + " takes this node for a member of its own; see its log";
  }
  if (report.is_draining) {
    return "the node is draining";
  }
  if (report.replica.raft.leader == NodeId{}) {
    return "no leader is known";
  }
  if (report.replica.is_catching_up) {
    return "the node is catching up with its cluster";
  }
  return {};
}

std::string RenderStatus(const NodeReport& report) {
  std::string text;
  JsonWriter json(text);
  json.BeginObject();
  json.Text("version", report.version);
  json.Text("cluster", FormatId(report.identity.cluster));
  json.Integer("node", report.identity.node.value);
  json.Text("directory", FormatId(report.identity.directory));
  json.Text("durability", report.durability);
  json.SignedInteger("uptime_seconds", report.uptime.count());
  const std::string reason = WhyNotReady(report);
  json.Boolean("is_ready", reason.empty());
  json.Text("reason", reason);
  std::string causes;
  for (const std::string& cause : report.slow_because) {
    causes += (causes.empty() ? "" : "; ") + cause;
  }
  json.Text("slow_because", causes);
  WriteRaft(json, report.replica);
  WriteLevels(json, report.levels);
  json.Integer("written_bytes", report.engine.user_bytes);
  WriteDelays(json, report.engine);
  json.Real("write_amplification", report.engine.WriteAmplification());
  json.Real("read_amplification", report.engine.ReadAmplification());
  json.EndObject();
  text += '\n';
  return text;
}

// --- HTML page.

std::string_view NodePage() {
  return
#include "node_page.html.inc"
      ;
}

}  // namespace firn::server
