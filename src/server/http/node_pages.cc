// SPDX-License-Identifier: Apache-2.0
#include "server/http/node_pages.h"

#include <utility>

#include "base/check.h"
#include "rpc/event_loop.h"
#include "rpc/support/worker_pool.h"
#include "server/http/http_server.h"

namespace firn::server {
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

// Ends backwards: nothing is accepted, then rendered, then answered.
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
    // Above the server's own limit, which makes room where this one refuses.
    const std::size_t limit = 2 * setup_.limits.connections_max;
    setup_.listener->Start(setup_.clock, {.total = limit, .per_client = limit},
                           std::bind_front(&HttpServer::Serve, server_.get()));
    return {};
  }

  const std::string& address() const { return setup_.listener->address(); }

 private:
  // A report waits for locks of the engine: not in the loop.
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

}  // namespace firn::server
