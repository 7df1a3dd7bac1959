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
  if (options.connections < 1) {
    return invalid("the number of connections must be at least 1");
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

class ScanStream Client::ScanStream(v1::ScanRequest request, const StreamOptions& options) {
  return {retry_loop_, std::move(request), options};
}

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

Reply<std::optional<std::string>> Client::Get(std::string_view key) {
  v1::GetRequest request;
  request.set_key(std::string(key));
  FIRN_TRY_ASSIGN(v1::GetResponse response, Call(request));
  return response.found() ? std::optional(std::move(*response.mutable_value())) : std::nullopt;
}

Reply<std::vector<std::optional<std::string>>> Client::MultiGet(
    std::span<const std::string_view> keys) {
  v1::MultiGetRequest request;
  for (const std::string_view key : keys) {
    request.add_keys(std::string(key));
  }
  FIRN_TRY_ASSIGN(v1::MultiGetResponse response, Call(request));
  std::vector<std::optional<std::string>> values;
  values.reserve(keys.size());
  for (v1::MultiGetResponse::Result& result : *response.mutable_results()) {
    values.push_back(result.found() ? std::optional(std::move(*result.mutable_value()))
                                    : std::nullopt);
  }
  return values;
}

Reply<v1::EstimateResponse> Client::Estimate(std::string_view start,
                                             std::optional<std::string_view> end) {
  v1::EstimateRequest request;
  request.set_start(std::string(start));
  request.set_end(std::string(end.value_or(kEndOfKeys)));
  return Call(request);
}

Reply<std::uint64_t> Client::Put(std::string_view key, std::string_view value) {
  v1::PutRequest request;
  request.set_key(std::string(key));
  request.set_value(std::string(value));
  FIRN_TRY_ASSIGN(const v1::PutResponse response, Call(request));
  return response.revision();
}

Reply<std::uint64_t> Client::Delete(std::string_view key) {
  v1::DeleteRequest request;
  request.set_key(std::string(key));
  FIRN_TRY_ASSIGN(const v1::DeleteResponse response, Call(request));
  return response.revision();
}

Reply<std::uint64_t> Client::DeleteRange(std::string_view start,
                                         std::optional<std::string_view> end) {
  v1::DeleteRangeRequest request;
  request.set_start(std::string(start));
  request.set_end(std::string(end.value_or(kEndOfKeys)));
  FIRN_TRY_ASSIGN(const v1::DeleteRangeResponse response, Call(request));
  return response.revision();
}

}  // namespace firn::client
