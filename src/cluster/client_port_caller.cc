// SPDX-License-Identifier: Apache-2.0
#include "cluster/client_port_caller.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/archive_key_trailer.h"
#include "base/check.h"
#include "base/rpc_code.h"
#include "client/calls/failure.h"
#include "client/calls/metadata.h"
#include "client/calls/retry_policy.h"
#include "client/calls/wire_cause.h"
#include "client/client.h"
#include "client/http2/http2_transport.h"
#include "cluster/member/node_proof.h"
#include "env/text_file.h"
#include "firn/v1/cluster.pb.h"
#include "replica/replica.h"
#include "replica/types/member_addresses.h"

namespace firn::cluster {

namespace {

constexpr std::chrono::milliseconds kAttemptMax{5'000};
constexpr std::chrono::milliseconds kProbeTimeout{1'000};

// Whether the code may mean a failed connection or a timeout rather than a server's reply.
bool IsUnreachable(rpc::RpcCode code) {
  return code == rpc::RpcCode::kUnavailable || code == rpc::RpcCode::kDeadlineExceeded ||
         code == rpc::RpcCode::kCancelled;
}

// Returns the authorities of other servers' client ports. If there are none, the system's apply.
Result<std::string> AuthoritiesOfServers(const ClusterSettings& config) {
  if (!config.server_authority.empty()) {
    FIRN_TRY_ASSIGN(const std::string pem, ReadTextFile(config.server_authority));
    return pem + "\n";  // Even an empty file excludes the system's.
  }
  std::string authorities;
  for (const net::TlsCredentials* each : {&config.peer_tls, &config.tls}) {
    authorities += each->files().authority.empty() ? "" : each->contents().authority + "\n";
  }
  return authorities;
}

Result<std::string> JoinTokenOf(const ClusterSettings& config) {
  if (config.peer_tls.is_on()) {
    return std::string();
  }
  std::string saved = config.join_token;
  if (!config.join_token_file.empty()) {
    FIRN_TRY_ASSIGN(saved, ReadTextFile(config.join_token_file));
  }
  Result<std::string> token = client::ReadToken(saved);
  if (!token) {
    const std::string source =
        config.join_token_file.empty() ? "join-token" : config.join_token_file;
    return Error{token.error().code, source + ": " + token.error().context};
  }
  return token;
}

Result<client::TlsOptions> TlsOptionsOf(const ClusterSettings& config) {
  client::TlsOptions tls;
  if (config.tls.is_on()) {
    net::TlsContents own = config.tls.contents();
    tls.is_on = true;
    tls.certificate = std::move(own.certificate);
    tls.key = std::move(own.key);
    FIRN_TRY_ASSIGN(tls.authorities, AuthoritiesOfServers(config));
  }
  return tls;
}

// Uses a new connection, because the host name may resolve differently by now.
client::Attempt SendOnce(const client::TlsOptions& tls, client::OutgoingRequest outgoing,
                         google::protobuf::MessageLite& response) {
  client::Attempt attempt = client::SendAndWait(
      *client::MakeHttp2Dependencies({.tls = tls}).transport, std::move(outgoing));
  if (attempt.code == rpc::RpcCode::kOk && !response.ParseFromString(attempt.response)) {
    return {.code = rpc::RpcCode::kInternal, .text = "malformed response"};
  }
  return attempt;
}

template <typename Response>
PeerReply ViewIn(const Response& response) {
  PeerReply view{.cluster = response.cluster_id(), .node = {response.node_id()}};
  for (const v1::Member& each : response.members()) {
    view.members[{each.node_id()}] = {each.directory_id(), each.peer_address(),
                                      each.client_address()};
  }
  return view;
}

Result<PeerReply> ProbeClientPort(const client::TlsOptions& tls, const std::string& endpoint) {
  v1::GetStatusResponse response;
  const client::Attempt attempt =
      SendOnce(tls,
               {.path = client::MethodOf<v1::GetStatusRequest>::kInfo.path,
                .endpoint = endpoint,
                .timeout = kProbeTimeout,
                .may_forward = true},
               response);
  if (attempt.code != rpc::RpcCode::kOk) {
    const bool has_tls_failed = client::HasCause(
        attempt.text, tls.is_on ? client::WireCause::kTlsFailed : client::WireCause::kPeerNeedsTls);
    return Error{!IsUnreachable(attempt.code) ? ErrorCode::kInvalidArgument
                 : has_tls_failed             ? ErrorCode::kUnavailable
                                              : ErrorCode::kIo,
                 endpoint + ": " + attempt.text};
  }
  PeerReply view = ViewIn(response);
  view.supported_level = response.supported_level();
  view.leader = {response.leader_id()};
  view.applied = {response.applied_index()};
  view.peer_address = response.peer_address();
  view.awaited_addresses.assign(response.awaited_addresses().begin(),
                                response.awaited_addresses().end());
  view.provisional_list = response.bootstrap().provisional_list();
  view.may_be_second = response.bootstrap().may_be_second();
  view.has_archive_key = !client::TrailerOf(attempt.trailers, kArchiveKeyTrailer).empty();
  if (view.cluster == 0) {
    if (view.supported_level == 0 && response.version().starts_with("0.6.")) {
      view.supported_level = kBaseLevel;  // That release names its level only once it has joined.
    }
    view.members[view.node] = {response.directory_id(), view.peer_address, endpoint};
    view.members[view.node].wants_vote = response.bootstrap().wants_vote();
    view.settings_hash = response.bootstrap().list_hash();
    view.defers_to = response.bootstrap().defers_to();
  }
  return view;
}

// The client port does not classify its refusals, so this names the usual cause.
MembershipError UsualErrorOf(MembershipRequest::Kind kind) {
  return kind == MembershipRequest::Kind::kRemove    ? MembershipError::kLastVoter
         : kind == MembershipRequest::Kind::kPromote ? MembershipError::kNotCaughtUp
                                                     : MembershipError::kUrlsInUse;
}

}  // namespace

// Its steps fail like a Call, or with kBusy if the cluster refuses the change.
struct ClientPortCaller::Attempt {
  Result<PeerReply> Change() const;
  Result<v1::AddMemberResponse> Add(const MembershipRequest& change) const;
  template <typename Request>
  Result<client::ResponseTo<Request>> SendAsMember(const Request& request) const;
  template <typename Request>
  Result<client::ResponseTo<Request>> Send(const Request& request,
                                           const Result<std::string>& proof) const;
  Result<v1::AddMemberResponse> SendWithToken(const v1::AddMemberRequest& request,
                                              const std::string& token) const;

  const ClientPortCaller& caller;
  const Call& call;
  const client::TlsOptions& tls;
  client::Client& to_leader;
};

// A member that was down may not know yet that auth is enabled, so it signs after a refusal.
template <typename Request>
Result<client::ResponseTo<Request>> ClientPortCaller::Attempt::SendAsMember(
    const Request& request) const {
  if (!caller.replica_->is_auth_enabled()) {
    auto response = Send(request, std::string());
    if (response || response.error().code != ErrorCode::kBusy) {
      return response;
    }
  }
  return Send(request, caller.proofs_->Prove(request, ProofFor::kItself));
}

template <typename Request>
Result<client::ResponseTo<Request>> ClientPortCaller::Attempt::Send(
    const Request& request, const Result<std::string>& proof) const {
  if (!proof) {
    return Error{ErrorCode::kIo, proof.error().context};
  }
  client::CallOptions options;
  if (!proof->empty()) {
    options.metadata.emplace_back(kNodeProofMetadata, *proof);
  }
  client::Reply<client::ResponseTo<Request>> reply = to_leader.Call(request, options);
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
// any caller, so the token is never sent beyond the call's addresses.
Result<v1::AddMemberResponse> ClientPortCaller::Attempt::SendWithToken(
    const v1::AddMemberRequest& request, const std::string& token) const {
  std::string problem;
  for (const std::string& endpoint : call.addresses) {
    v1::AddMemberResponse response;
    const client::Attempt attempt =
        SendOnce(tls,
                 {.path = client::MethodOf<v1::AddMemberRequest>::kInfo.path,
                  .endpoint = endpoint,
                  .request = request.SerializeAsString(),
                  .timeout = kAttemptMax,
                  .may_forward = true,
                  .metadata = {{"token", token}}},
                 response);
    if (attempt.code == rpc::RpcCode::kOk) {
      return response;
    }
    if (const auto proof = client::TrailerOf(attempt.trailers, kNodeProofMetadata);
        !proof.empty()) {
      return Send(request, std::string(proof));
    }
    problem = endpoint + ": " + attempt.text;
    if (const client::FailureKind kind = client::Diagnose(attempt).kind;
        kind == client::FailureKind::kInvalid || kind == client::FailureKind::kRefused) {
      return Error{ErrorCode::kInvalidArgument, problem};
    }
  }
  return Error{ErrorCode::kIo, problem};
}

Result<v1::AddMemberResponse> ClientPortCaller::Attempt::Add(
    const MembershipRequest& change) const {
  v1::AddMemberRequest request;
  request.set_node_id(change.node.value);
  request.set_peer_address(change.member.peer_address);
  request.set_client_address(change.member.client_address);
  request.set_directory_id(change.member.directory);
  if (caller.replica_ != nullptr) {
    return SendAsMember(request);
  }
  FIRN_TRY_ASSIGN(const std::string token, JoinTokenOf(caller.config_));
  if (!token.empty()) {
    Result<v1::AddMemberResponse> added = SendWithToken(request, token);
    // With a peer CA, the cluster refuses an idle token, so a late rejoin needs the certificate.
    if (added || added.error().code != ErrorCode::kInvalidArgument ||
        caller.config_.peer_tls.files().authority.empty()) {
      return added;
    }
  }
  return Send(request, ProveWithCertificate(caller.config_.peer_tls, call.request.caller.cluster,
                                            request, caller.clock_));
}

Result<PeerReply> ClientPortCaller::Attempt::Change() const {
  const MembershipRequest& change = *call.request.change;
  PeerReply reply{.node = change.node};
  if (change.kind == MembershipRequest::Kind::kAdd) {
    FIRN_TRY_ASSIGN(const v1::AddMemberResponse added, Add(change));
    reply = ViewIn(added);
  } else if (change.kind == MembershipRequest::Kind::kPromote) {
    v1::PromoteMemberRequest request;
    request.set_node_id(change.node.value);
    FIRN_TRY(SendAsMember(request));
  } else {
    FIRN_CHECK(change.kind == MembershipRequest::Kind::kRemove);
    v1::RemoveMemberRequest request;
    request.set_node_id(change.node.value);
    FIRN_TRY(SendAsMember(request));
  }
  reply.change = {CommandStatus::kDone, reply.node};
  return reply;
}

Result<void> ClientPortCaller::CheckSettings() const {
  if (!config_.join.empty()) {
    FIRN_TRY(JoinTokenOf(config_));
    FIRN_TRY_ASSIGN(const client::TlsOptions tls, TlsOptionsOf(config_));
    FIRN_TRY(client::Client::Make({.endpoints = SplitAddresses(config_.join), .tls = tls}));
  }
  return {};
}

void ClientPortCaller::Attach(const Replica& replica, const NodeProofs& proofs) {
  replica_ = &replica;
  proofs_ = &proofs;
}

Result<PeerReply> ClientPortCaller::Send(const Call& call) {
  if (call.addresses.empty()) {
    return Error{ErrorCode::kIo, "the member has no client address"};
  }
  FIRN_TRY_ASSIGN(const client::TlsOptions tls, TlsOptionsOf(config_));
  const std::optional<MembershipRequest>& change = call.request.change;
  if (!change) {
    return ProbeClientPort(tls, call.addresses.front());
  }
  FIRN_TRY_ASSIGN(
      const std::unique_ptr<client::Client> to_leader,
      client::Client::Make({.endpoints = call.addresses, .timeout = kAttemptMax, .tls = tls}));
  {
    const MutexLock lock(mutex_);
    if (is_cancelled_) {
      return Error{ErrorCode::kIo, "the node is stopping"};
    }
    clients_.insert(to_leader.get());
  }
  Result<PeerReply> reply = Attempt{*this, call, tls, *to_leader}.Change();
  if (!reply && reply.error().code == ErrorCode::kBusy) {
    reply = PeerReply{.change = {CommandStatus::kRefused, change->node, reply.error().context,
                                 UsualErrorOf(change->kind)}};
  }
  const MutexLock lock(mutex_);
  clients_.erase(to_leader.get());
  return reply;
}

void ClientPortCaller::Cancel() {
  const MutexLock lock(mutex_);
  is_cancelled_ = true;
  for (client::Client* each : clients_) {
    each->Close();
  }
}

}  // namespace firn::cluster
