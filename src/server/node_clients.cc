// SPDX-License-Identifier: Apache-2.0
#include "server/node_clients.h"

#include <utility>

#include "base/check.h"
#include "env/posix_file_system.h"
#include "server/node_setup.h"

namespace firn::server {
namespace {

using google::protobuf::Message;

// For a leader to be found and to answer.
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

// A member that was away may not know yet that users are enabled.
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
