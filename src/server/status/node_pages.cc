// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_pages.h"

#include <utility>

#include "base/check.h"
#include "limits/limit.h"
#include "server/status/health_diagnosis.h"
#include "server/status/metrics_page.h"
#include "server/status/page/page_files.h"
#include "server/status/status_page.h"

namespace firn::server {

namespace {

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr const char* kIndex =
    "firn node\n\n"
    "/metrics        Prometheus metrics\n"
    "/livez          200 unless the node has failed\n"
    "/readyz         200 if the node is ready for requests\n"
    "/api/v1/status  node status as JSON\n"
    "/api/v1/cluster all members and recent events as JSON\n"
    "/api/v1/keys    space by prefix and key ranges as JSON\n";

rpc::HttpResponse HealthPage(const std::string& problem) {
  return {.status = problem.empty() ? 200 : 503,
          .type = kText,
          .body = (problem.empty() ? "ok" : problem) + "\n"};
}

rpc::HttpResponse FilePage(std::string_view name) {
  const std::optional<PageFile> file = FindPageFile(name);
  return file ? rpc::HttpResponse{.type = std::string(file->type), .body = std::string(file->text)}
              : rpc::HttpResponse{.status = 404, .type = kText, .body = kIndex};
}

}  // namespace

NodeReport NodePages::NodeReportFor(bool is_stranger) const {
  NodeReport report = setup_.report();
  report.ConcealFrom(is_stranger ? Audience::kAnonymous : Audience::kAdministrator);
  return report;
}

ClusterReport NodePages::ClusterReportFor(bool is_stranger) const {
  ClusterReport report = setup_.cluster();
  if (is_stranger) {
    report.node.ConcealFrom(Audience::kAnonymous);
    for (auto& [id, member] : report.others) {
      if (member.summary.archive) {
        member.summary.archive->url.clear();
      }
      for (ShownProblem& problem : member.summary.problems) {  // Their kinds are unknown.
        problem.reason = "it reports a problem";
        problem.next_step = "see that member's page, or run `firn status`";
      }
    }
  }
  // An event may be older than the users.
  if (report.node.archive && report.node.archive->url.empty()) {
    for (NodeEvent& event : report.events) {
      if (event.kind == "archive") {
        event.text = event.text.substr(0, event.text.find(": "));
      }
    }
  }
  return report;
}

const std::string& NodePages::LiveFigures(bool is_stranger) {
  Figures& live = is_stranger ? live_for_strangers_ : live_;
  if (setup_.clock.Now() >= live.expires_at) {
    const ClusterReport report = ClusterReportFor(is_stranger);
    live.json = "{\"status\":" + RenderStatus(report.node, true) +
                ",\"cluster\":" + RenderCluster(report) + "}\n";
    live.expires_at = setup_.clock.Now() + kLiveLifetime;
  }
  return live.json;
}

rpc::HttpResponse NodePages::Render(const rpc::HttpRequest& request) {
  if (request.path == "/") {
    return request.Header("accept").find("text/html") == std::string_view::npos
               ? rpc::HttpResponse{.type = kText, .body = kIndex}
               : FilePage("live.html");
  }
  const bool is_stranger = setup_.is_stranger && setup_.is_stranger(request);
  if (request.path == "/metrics") {
    return {.type = "text/plain; version=0.0.4; charset=utf-8",
            .body = RenderMetrics(NodeReportFor(is_stranger)) +
                    (setup_.keyspace_metrics ? setup_.keyspace_metrics(request) : "")};
  }
  if (request.path == "/api/v1/status") {
    return {.body = RenderStatus(NodeReportFor(is_stranger), request.query == "charts=true")};
  }
  if (request.path == "/api/v1/cluster") {
    return {.body = RenderCluster(ClusterReportFor(is_stranger))};
  }
  if (request.path == "/livez") {
    const NodeReport now = NodeReportFor(is_stranger);
    return HealthPage(now.replica.failure ? WhyNotReady(now) : "");
  }
  if (request.path == "/readyz") {
    return HealthPage(WhyNotReady(NodeReportFor(is_stranger)));
  }
  constexpr std::string_view kFolder = "/page/";  // What only the live page uses.
  const std::string name =
      request.path.starts_with(kFolder) ? request.path.substr(kFolder.size()) : "";
  return name == "figures.json" ? rpc::HttpResponse{.body = LiveFigures(is_stranger)}
                                : FilePage(name);
}

void NodePages::Handle(const rpc::HttpRequest& request,
                       const std::shared_ptr<rpc::ResponseWriter>& writer) {
  if (request.method != "GET" && request.method != "HEAD") {
    writer->Send({.status = 405, .type = kText, .body = "method not allowed: use GET or HEAD\n"});
  } else if (request.path == "/api/v1/keys") {
    const auto respond = [this, request, writer] { writer->Send(setup_.keys(request)); };
    if (!key_reader_.TrySubmit(kPageLimits.connections_max, respond)) {
      NoteLimitReached(Limit::kMonitoringQueue);
      writer->Send({.status = 503, .type = kText, .body = "too many requests are waiting\n"});
    }
  } else {
    renderer_.Submit([this, request, writer] { writer->Send(Render(request)); });
  }
}

Result<std::unique_ptr<NodePages>> NodePages::Start(Setup setup) {
  Scheduler& scheduler = setup.scheduler;
  const Clock& clock = setup.clock;
  std::unique_ptr<NodePages> pages(new NodePages(std::move(setup)));
  FIRN_TRY_ASSIGN(pages->loop_, net::EventLoop::Start("firn-pages", scheduler, clock));
  FIRN_TRY_ASSIGN(pages->server_, rpc::HttpServer::Start(
                                      {.loop = *pages->loop_,
                                       .clock = clock,
                                       .handle = std::bind_front(&NodePages::Handle, pages.get()),
                                       .limits = kPageLimits,
                                       .tls = pages->setup_.tls,
                                       .client_certificates = pages->setup_.client_certificates}));
  // Exceeds the server's limit, because the server evicts where the listener would reject.
  const std::size_t limit = 2 * kPageLimits.connections_max;
  pages->setup_.listener->Start(scheduler, clock, {.total = limit, .per_client = limit},
                                std::bind_front(&rpc::HttpServer::Serve, pages->server_.get()));
  return pages;
}

}  // namespace firn::server
