// SPDX-License-Identifier: Apache-2.0
#include "server/status/node_pages.h"

#include <utility>

#include "base/check.h"
#include "server/status/health_diagnosis.h"
#include "server/status/metrics_page.h"
#include "server/status/status_page.h"

namespace firn::server {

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

}  // namespace firn::server
