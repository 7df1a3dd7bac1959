// SPDX-License-Identifier: Apache-2.0
#include "cluster/cluster_client.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "client/failure.h"
#include "client/grpc_transport.h"
#include "client/metadata.h"
#include "client/retry_policy.h"
#include "cluster/member/node_proof.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "rpc/rpc_status.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::milliseconds kAttemptMax{5'000};
constexpr std::chrono::milliseconds kProbeTimeout{1'000};
constexpr std::chrono::milliseconds kRetry{200};

// Whether the code may mean a failed connection or a timeout rather than a server's reply.
bool IsUnreachable(rpc::RpcCode code) {
  return code == rpc::RpcCode::kUnavailable || code == rpc::RpcCode::kDeadlineExceeded ||
         code == rpc::RpcCode::kCancelled;
}

// Returns the CA files for other servers' client ports. If there are none, the system's apply.
std::vector<std::string> AuthoritiesOfServers(const ClusterSettings& config) {
  if (!config.server_authority.empty()) {
    return {config.server_authority};
  }
  std::vector<std::string> files{config.peer_tls.authority, config.tls.authority};
  std::erase(files, "");
  return files;
}

Result<std::string> JoinTokenOf(const ClusterSettings& config) {
  std::string saved = config.join_token;
  if (!config.join_token_file.empty()) {
    FIRN_TRY_ASSIGN(saved, ReadWholeFile(*PosixFileSystem(), config.join_token_file));
  }
  Result<std::string> token = client::ReadToken(saved);
  if (!token) {
    const std::string source =
        config.join_token_file.empty() ? "join-token" : config.join_token_file;
    return Error{token.error().code, source + ": " + token.error().context};
  }
  return token;
}

}  // namespace

Result<ClusterClient> ClusterClient::Make(const LocalNode& node, std::vector<std::string> endpoints,
                                          ProofFor purpose) {
  client::CaptureGrpcLog();
  const ClusterSettings& config = node.config;
  ClusterClient made(node, std::move(endpoints), purpose);
  if (node.replica == nullptr && !config.peer_tls.is_on()) {
    FIRN_TRY_ASSIGN(made.token_, JoinTokenOf(config));
  }
  if (config.tls.is_on()) {
    const auto files = PosixFileSystem();
    made.tls_.is_on = true;
    FIRN_TRY_ASSIGN(made.tls_.certificate, ReadWholeFile(*files, config.tls.certificate));
    FIRN_TRY_ASSIGN(made.tls_.key, ReadWholeFile(*files, config.tls.key));
    for (const std::string& file : AuthoritiesOfServers(config)) {
      FIRN_TRY_ASSIGN(const std::string authority, ReadWholeFile(*files, file));
      made.tls_.authorities += authority + "\n";
    }
  }
  FIRN_TRY_ASSIGN(made.client_,
                  client::Client::Make(
                      {.endpoints = made.endpoints_, .timeout = kAttemptMax, .tls = made.tls_}));
  return made;
}

bool ClusterClient::Pause() const {
  if (node_.is_stopping()) {
    return false;
  }
  node_.scheduler.Pause(kRetry);
  return true;
}

Result<v1::GetStatusResponse> ClusterClient::Probe(const std::string& endpoint) const {
  v1::GetStatusResponse response;
  const rpc::RpcStatus status =
      client::SendOnce(tls_,
                       {.path = client::MethodOf<v1::GetStatusRequest>::kInfo.path,
                        .endpoint = endpoint,
                        .timeout = kProbeTimeout,
                        .may_forward = true},
                       response);
  if (!status.ok()) {
    const bool is_unreachable = IsUnreachable(status.code);
    return Error{is_unreachable ? ErrorCode::kIo : ErrorCode::kInvalidArgument,
                 endpoint + ": " + status.message};
  }
  return response;
}

template <typename Attempt>
auto ClusterClient::Retry(bool retry_refusals, const Attempt& attempt) const
    -> decltype(attempt()) {
  for (std::string reported;;) {
    auto response = attempt();
    if (response) {
      return response;
    }
    const Error& error = response.error();
    if (error.code == ErrorCode::kInvalidArgument ||
        (error.code == ErrorCode::kBusy && !retry_refusals)) {
      return Error{ErrorCode::kInvalidArgument, error.context};
    }
    if (std::exchange(reported, error.context) != error.context) {  // Do not log repeats.
      net::Log(retry_refusals ? net::LogLevel::kInfo : net::LogLevel::kWarning,
               "retrying membership change", {{"answer", error.context}});
    }
    if (!Pause()) {
      return Error{ErrorCode::kClosed,
                   "stopped before the membership change completed: " + error.context};
    }
  }
}

// A member that was down may not know yet that auth is enabled, so it signs after a refusal.
template <typename Request>
Result<client::ResponseTo<Request>> ClusterClient::SendAsMember(const Request& request) const {
  if (!node_.replica->is_auth_enabled()) {
    auto response = Send(request, std::string());
    if (response || response.error().code != ErrorCode::kBusy) {
      return response;
    }
  }
  return Send(request, node_.proofs->Prove(request, purpose_));
}

template <typename Request>
Result<client::ResponseTo<Request>> ClusterClient::Send(const Request& request,
                                                        const Result<std::string>& proof) const {
  if (!proof) {
    return Error{ErrorCode::kIo, proof.error().context};
  }
  client::CallOptions options;
  if (!proof->empty()) {
    options.metadata.emplace_back(kNodeProofMetadata, *proof);
  }
  client::Reply<client::ResponseTo<Request>> reply = client_->Call(request, options);
  if (reply) {
    return *std::move(reply);
  }
  const client::Failure& failure = reply.error();
  switch (failure.kind) {
    case client::FailureKind::kInvalid: return Error{ErrorCode::kInvalidArgument, failure.context};
    case client::FailureKind::kRefused: return Error{ErrorCode::kBusy, failure.context};
    default: return Error{ErrorCode::kIo, failure.context};
  }
}

// A follower replies with a proof that root made the request. The leader accepts that proof from
// any caller, so the token is never sent beyond `endpoints`.
Result<v1::AddMemberResponse> ClusterClient::SendWithToken(
    const v1::AddMemberRequest& request) const {
  std::string problem;
  for (const std::string& endpoint : endpoints_) {
    v1::AddMemberResponse response;
    const rpc::RpcStatus status =
        client::SendOnce(tls_,
                         {.path = client::MethodOf<v1::AddMemberRequest>::kInfo.path,
                          .endpoint = endpoint,
                          .request = request.SerializeAsString(),
                          .timeout = kAttemptMax,
                          .may_forward = true,
                          .metadata = {{"token", token_}}},
                         response);
    if (status.ok()) {
      return response;
    }
    if (const auto proof = client::TrailerOf(status, kNodeProofMetadata); !proof.empty()) {
      return Send(request, std::string(proof));
    }
    const client::Attempt attempt = client::AttemptOf(status);
    problem = endpoint + ": " + attempt.text;
    if (client::Diagnose(attempt).remedy == client::Remedy::kGiveUp) {
      return Error{ErrorCode::kInvalidArgument, problem};
    }
  }
  return Error{ErrorCode::kIo, problem};
}

Result<v1::AddMemberResponse> ClusterClient::AddMember(const Member& member,
                                                       std::uint64_t cluster) const {
  v1::AddMemberRequest request;
  request.set_peer_address(member.peer_address);
  request.set_client_address(member.client_address);
  request.set_directory_id(member.directory);
  return Retry(false, [&] {
    if (node_.replica != nullptr) {
      return SendAsMember(request);
    }
    if (!token_.empty()) {
      return SendWithToken(request);
    }
    return Send(request, ProveWithCertificate(node_.config.peer_tls, cluster, request,
                                              node_.scheduler.clock()));
  });
}

Result<void> ClusterClient::PromoteMember(NodeId node, bool wait) const {
  v1::PromoteMemberRequest request;
  request.set_node_id(node.value);
  FIRN_TRY(Retry(wait, [&] { return SendAsMember(request); }));
  return {};
}

Result<void> ClusterClient::RemoveMember(NodeId node) const {
  v1::RemoveMemberRequest request;
  request.set_node_id(node.value);
  FIRN_TRY(Retry(false, [&] { return SendAsMember(request); }));
  return {};
}

}  // namespace firn::cluster
