// SPDX-License-Identifier: Apache-2.0
#include "client/client.h"

#include <utility>

#include "base/check.h"
#include "client/calls/endpoint_text.h"
#include "client/calls/fence.h"
#include "client/calls/metadata.h"
#include "client/http2/http2_transport.h"

namespace firn::client {

namespace {

// Validates the options and normalizes the endpoints and the token.
Result<void> Check(ClientOptions& options) {
  const auto invalid = [](std::string what) {
    return Error{ErrorCode::kInvalidArgument, "client: " + std::move(what)};
  };
  if (options.endpoints.empty()) {
    return invalid("no endpoints; specify at least one node as host:port");
  }
  for (std::string& endpoint : options.endpoints) {
    Result<std::string> read = ReadEndpoint(endpoint, options.tls.is_on);
    if (!read) {
      return invalid(read.error().context);
    }
    endpoint = *std::move(read);
  }
  if (options.timeout.count() <= 0 || options.attempt_timeout.count() <= 0) {
    return invalid("timeouts must be positive");
  }
  if (options.tls.certificate.empty() != options.tls.key.empty()) {
    return invalid("a TLS certificate and its key must be specified together");
  }
  FIRN_TRY_ASSIGN(options.token, ReadToken(options.token));
  return {};
}

}  // namespace

Result<std::unique_ptr<Client>> Client::Make(ClientOptions options) {
  FIRN_TRY(Check(options));
  Dependencies dependencies = MakeHttp2Dependencies(options);
  return Make(std::move(options), std::move(dependencies));
}

Result<std::unique_ptr<Client>> Client::Make(ClientOptions options, Dependencies dependencies) {
  FIRN_TRY(Check(options));
  return std::unique_ptr<Client>(
      new Client(std::make_shared<RetryLoop>(std::move(options), std::move(dependencies))));
}

Client::~Client() { retry_loop_->Close(); }

// The client learns its cluster only here, so that it can refuse the ID of another.
Reply<WriteOutcome> Client::Settle(const WriteId& id, const CallOptions& options) {
  if (id.cluster != 0 && retry_loop_->cluster_id() == 0) {
    const Reply<v1::GetStatusResponse> status = Call(v1::GetStatusRequest(), options);
    if (!status || status->cluster_id() == 0) {
      return StillUnknown(id, status ? "the node is not a member yet" : status.error().context);
    }
    retry_loop_->SetRoutes({.cluster_id = status->cluster_id()});
  }
  return retry_loop_->Settle(id, options, nullptr);
}

}  // namespace firn::client
