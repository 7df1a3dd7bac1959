// SPDX-License-Identifier: Apache-2.0
//
// A request that arrives on a gRPC connection, but is not a gRPC call. It gets the same handler and
// body limits as over HTTP/1.1, because proxies and curl prefer HTTP/2 if the port offers it.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "rpc/http/http_message.h"
#include "rpc/http/response_writer.h"
#include "rpc/http2_session.h"
#include "rpc/request_budget.h"

namespace firn::rpc {

struct Http2RequestOptions {
  // See HttpServer::Setup. A connection's requests may overlap.
  std::function<void(HttpRequest request, std::shared_ptr<ResponseWriter> writer)> handle;
  std::size_t body_bytes_max = 0;
  RequestBudget& budget;  // Outlives all requests.
};

// For SessionOptions::http.
HttpCallFactory MakeHttpCallFactory(Http2RequestOptions options);

}  // namespace firn::rpc
