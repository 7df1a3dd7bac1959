// SPDX-License-Identifier: Apache-2.0
#include "server/cluster_client.h"

#include <grpc/support/log.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>

#include <chrono>
#include <utility>

#include "base/check.h"
#include "client/failure.h"
#include "client/grpc_transport.h"
#include "env/posix_file_system.h"
#include "firn/v1/cluster.grpc.pb.h"
#include "rpc/support/log.h"
#include "server/node_setup.h"
#include "server/services/access_control.h"

namespace firn::server {

namespace {

constexpr std::chrono::milliseconds kAttemptMax{5'000};
constexpr std::chrono::milliseconds kProbeTimeout{1'000};
constexpr std::chrono::milliseconds kRetry{200};

// Whether the code may mean a failed connection or a timeout rather than a server's reply.
bool IsSilence(grpc::StatusCode code) {
  return code == grpc::StatusCode::UNAVAILABLE || code == grpc::StatusCode::DEADLINE_EXCEEDED ||
         code == grpc::StatusCode::CANCELLED;
}

// Uses a new channel for each call: one created while the node was down would wait out gRPC's
// backoff, and the host name may resolve differently by now.
std::unique_ptr<v1::ClusterService::Stub> StubOf(
    const std::string& endpoint, const std::shared_ptr<grpc::ChannelCredentials>& credentials) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Nodes connect directly.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return v1::ClusterService::NewStub(grpc::CreateCustomChannel(endpoint, credentials, arguments));
}

void EndWithin(grpc::ClientContext& context, std::chrono::milliseconds limit) {
  context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                    gpr_time_from_millis(limit.count(), GPR_TIMESPAN)));
}

void LogForGrpc(gpr_log_func_args* line) {
  Log(line->severity == GPR_LOG_SEVERITY_ERROR ? LogLevel::kWarning : LogLevel::kInfo, "grpc",
      {{"what", line->message}});
}

}  // namespace

Result<std::unique_ptr<ClusterClient>> ClusterClient::Make(Setup setup) {
  gpr_set_log_function(LogForGrpc);
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
  client::ClientOptions settings{.endpoints = setup.endpoints, .timeout = kAttemptMax};
  if (setup.tls.is_on()) {
    const auto files = PosixFileSystem();
    grpc::SslCredentialsOptions options;
    FIRN_TRY_ASSIGN(options.pem_cert_chain, ReadWholeFile(*files, setup.tls.certificate));
    FIRN_TRY_ASSIGN(options.pem_private_key, ReadWholeFile(*files, setup.tls.key));
    for (const std::string& file : setup.authorities) {
      FIRN_TRY_ASSIGN(const std::string authority, ReadWholeFile(*files, file));
      options.pem_root_certs += authority + "\n";
    }
    settings.tls = {.is_on = true,
                    .authorities = options.pem_root_certs,
                    .certificate = options.pem_cert_chain,
                    .key = options.pem_private_key};
    credentials = grpc::SslCredentials(options);
  }
  FIRN_TRY_ASSIGN(std::unique_ptr<client::Client> client,
                  client::Client::Make(std::move(settings)));
  return std::unique_ptr<ClusterClient>(
      new ClusterClient(std::move(setup), std::move(credentials), std::move(client)));
}

bool ClusterClient::Pause() {
  if (setup_.is_stopping && setup_.is_stopping()) {
    return false;
  }
  setup_.scheduler->Pause(kRetry);
  return true;
}

Result<Neighbour> ClusterClient::Ask(const std::string& endpoint) {
  const auto stub = StubOf(endpoint, credentials_);
  grpc::ClientContext context;
  EndWithin(context, kProbeTimeout);
  v1::GetStatusResponse response;
  const grpc::Status status = stub->GetStatus(&context, {}, &response);
  if (!status.ok()) {
    const bool is_silent = IsSilence(status.error_code());
    return Error{is_silent ? ErrorCode::kIo : ErrorCode::kInvalidArgument,
                 endpoint + ": " + status.error_message()};
  }
  const auto& awaited = response.awaited_addresses();
  Neighbour neighbour{.cluster = response.cluster_id(),
                      .node = {response.node_id()},
                      .directory = response.directory_id(),
                      .peer_address = response.peer_address(),
                      .awaited_addresses = {awaited.begin(), awaited.end()},
                      .applied = response.applied_index(),
                      .members = {},
                      .supported_level = response.supported_level()};
  for (const v1::Member& member : response.members()) {
    neighbour.members.push_back({member.node_id()});
  }
  return neighbour;
}

Result<std::uint64_t> ClusterClient::AskLevel(std::uint64_t cluster, const MemberStatus& member) {
  const std::string& address = member.member.client_address;
  FIRN_TRY_ASSIGN(const Neighbour met, Ask(address));
  if (met.cluster != cluster || met.node != member.id) {
    return Error{ErrorCode::kNotFound, address + ": another node is there now"};
  }
  return met.supported_level;
}

// Retries until success or a final error. `is_patient` means that rejections are temporary.
template <typename Attempt>
auto ClusterClient::Persist(bool is_patient, const Attempt& attempt)
    -> Result<std::variant_alternative_t<0, std::invoke_result_t<Attempt>>> {
  for (std::string reported;;) {
    auto outcome = attempt();
    if (auto* const response = std::get_if<0>(&outcome)) {
      return std::move(*response);
    }
    const Problem& problem = std::get<Problem>(outcome);
    if (problem.is_final) {
      return Error{ErrorCode::kInvalidArgument, problem.text};
    }
    if (std::exchange(reported, problem.text) != problem.text) {  // Do not log repeats.
      Log(is_patient ? LogLevel::kInfo : LogLevel::kWarning,
          "the cluster was asked and will be again", {{"answer", problem.text}});
    }
    if (!Pause()) {
      return Error{ErrorCode::kClosed,
                   "told to stop before the cluster had agreed: " + problem.text};
    }
  }
}

template <typename Request>
ClusterClient::Outcome<client::ResponseTo<Request>> ClusterClient::Try(const Request& request,
                                                                       std::uint64_t cluster,
                                                                       bool is_patient) {
  const auto prove = [&](bool was_refused) -> Result<std::string> {
    return setup_.prove ? setup_.prove(request, cluster, was_refused) : std::string();
  };
  Result<std::string> proof = prove(false);
  if (proof && proof->empty()) {
    auto outcome = Send(request, "", is_patient);
    const Problem* const problem = std::get_if<Problem>(&outcome);
    if (problem == nullptr || !problem->is_refusal) {
      return outcome;
    }
    proof = prove(true);
    if (proof && proof->empty()) {
      return outcome;
    }
  }
  if (!proof) {
    return Problem{.text = proof.error().context};
  }
  return Send(request, *proof, is_patient);
}

template <typename Request>
ClusterClient::Outcome<client::ResponseTo<Request>> ClusterClient::Send(const Request& request,
                                                                        const std::string& proof,
                                                                        bool is_patient) {
  client::CallOptions options;
  if (!proof.empty()) {
    options.metadata.emplace_back(kNodeProofMetadata, proof);
  }
  client::Reply<client::ResponseTo<Request>> reply = client_->Call(request, options);
  if (reply) {
    return *std::move(reply);
  }
  const client::Failure& failure = reply.error();
  return Problem{.text = failure.context,
                 .is_final = failure.kind == client::FailureKind::kInvalid ||
                             (failure.kind == client::FailureKind::kRefused && !is_patient),
                 .is_refusal = failure.kind == client::FailureKind::kRefused};
}

// A follower replies with a proof that root made the request. The leader accepts that proof from
// any caller, so the token is never sent beyond `endpoints`.
ClusterClient::Outcome<v1::AddMemberResponse> ClusterClient::TryWithToken(
    const v1::AddMemberRequest& request) {
  Problem problem;
  for (const std::string& endpoint : setup_.endpoints) {
    const auto stub = StubOf(endpoint, credentials_);
    grpc::ClientContext context;
    EndWithin(context, kAttemptMax);
    context.AddMetadata("token", setup_.token);
    v1::AddMemberResponse response;
    const grpc::Status status = stub->AddMember(&context, request, &response);
    if (status.ok()) {
      return response;
    }
    const auto& trailers = context.GetServerTrailingMetadata();
    if (const auto proof = trailers.find(kNodeProofMetadata); proof != trailers.end()) {
      return Send(request, std::string(proof->second.data(), proof->second.size()), false);
    }
    const client::Attempt attempt = client::AttemptOf(status, context);
    problem = {.text = endpoint + ": " + attempt.text,
               .is_final = client::Diagnose(attempt).remedy == client::Remedy::kGiveUp};
    if (problem.is_final) {
      break;
    }
  }
  return problem;
}

Result<ClusterClient::Admission> ClusterClient::AddMember(const Member& member,
                                                          std::uint64_t cluster) {
  v1::AddMemberRequest request;
  request.set_peer_address(member.peer_address);
  request.set_client_address(member.client_address);
  request.set_directory_id(member.directory);
  FIRN_TRY_ASSIGN(const v1::AddMemberResponse response, Persist(false, [&] {
                    return setup_.token.empty() ? Try(request, cluster, false)
                                                : TryWithToken(request);
                  }));
  Admission admission{
      .cluster = response.cluster_id(), .node = {response.node_id()}, .members = {}};
  for (const v1::Member& known : response.members()) {
    admission.members.emplace_back(NodeId{known.node_id()},
                                   Member{.directory = known.directory_id(),
                                          .peer_address = known.peer_address(),
                                          .client_address = known.client_address()});
  }
  return admission;
}

Result<void> ClusterClient::Promote(NodeId node, std::uint64_t cluster) {
  v1::PromoteMemberRequest request;
  request.set_node_id(node.value);
  FIRN_TRY(Persist(true, [&] { return Try(request, cluster, true); }));
  return {};
}

Result<void> ClusterClient::RemoveMember(NodeId node, std::uint64_t cluster) {
  v1::RemoveMemberRequest request;
  request.set_node_id(node.value);
  FIRN_TRY(Persist(false, [&] { return Try(request, cluster, false); }));
  return {};
}

Result<void> ClusterClient::PromoteNow(NodeId node, std::uint64_t cluster) {
  v1::PromoteMemberRequest request;
  request.set_node_id(node.value);
  FIRN_TRY(Persist(false, [&] { return Try(request, cluster, false); }));
  return {};
}

// --- Authenticated clients.

namespace {

using google::protobuf::Message;

// Timeout for finding the leader and getting its reply.
constexpr std::chrono::seconds kChangeMax{10};

ClusterClient::Setup SetupOf(const Config& config, const std::shared_ptr<Scheduler>& scheduler,
                             ClientRequest request) {
  return {.scheduler = scheduler,
          .endpoints = std::move(request.endpoints),
          .tls = config.tls,
          .authorities = AuthoritiesOfServers(config),
          .is_stopping = std::move(request.is_stopping)};
}

Result<std::string> JoinTokenOf(const Config& config) {
  if (config.join_token_file.empty()) {
    return config.join_token;
  }
  FIRN_TRY_ASSIGN(std::string token, ReadWholeFile(*PosixFileSystem(), config.join_token_file));
  token.erase(token.find_last_not_of(" \t\r\n") + 1);
  return token;
}

}  // namespace

Result<std::unique_ptr<ClusterClient>> MakeNewcomerClient(
    const Config& config, const std::shared_ptr<Scheduler>& scheduler, ClientRequest request) {
  ClusterClient::Setup setup = SetupOf(config, scheduler, std::move(request));
  if (config.peer_tls.is_on()) {
    setup.prove = [tls = config.peer_tls, scheduler](const Message& asked, std::uint64_t cluster,
                                                     bool) {
      return ProveAsNewcomer(tls, cluster, asked, scheduler->clock());
    };
  } else {
    FIRN_TRY_ASSIGN(setup.token, JoinTokenOf(config));
  }
  return ClusterClient::Make(std::move(setup));
}

// A member that was down may not know yet that auth is enabled.
Result<std::unique_ptr<ClusterClient>> MakeMemberClient(const MemberContext& member,
                                                        ClientRequest request, ProofFor purpose) {
  ClusterClient::Setup setup = SetupOf(member.config, member.scheduler, std::move(request));
  setup.prove = [&replica = member.replica, &proofs = member.proofs, purpose](
                    const Message& asked, std::uint64_t, bool was_refused) {
    return was_refused || replica.is_auth_enabled() ? proofs.Prove(asked, purpose) : std::string();
  };
  return ClusterClient::Make(std::move(setup));
}

Result<void> ChangeAtLeader(const MemberContext& member, const MembershipRequest& request,
                            std::function<bool()> is_stopping) {
  const Clock& clock = member.scheduler->clock();
  ClientRequest asked{.endpoints = {},
                      .is_stopping = [&clock, limit = clock.Now() + kChangeMax,
                                      is_stopping = std::move(is_stopping)] {
                        return is_stopping() || clock.Now() >= limit;
                      }};
  for (const MemberStatus& other : member.replica.Status().members) {
    asked.endpoints.push_back(other.member.client_address);
  }
  FIRN_TRY_ASSIGN(const auto client,
                  MakeMemberClient(member, std::move(asked), ProofFor::kAdministrator));
  const std::uint64_t cluster = member.replica.identity().cluster;
  return request.kind == MembershipRequest::Kind::kRemove
             ? client->RemoveMember(request.node, cluster)
             : client->PromoteNow(request.node, cluster);
}

}  // namespace firn::server
