// SPDX-License-Identifier: Apache-2.0
//
// A node's client for other servers: probes their status and requests membership changes. AddMember
// and Promote retry until they succeed, fail permanently or are stopped. All calls block.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "client/client.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/replica.h"
#include "replica/requests.h"
#include "server/config.h"
#include "server/services/node_key.h"

namespace grpc {

class ChannelCredentials;
}  // namespace grpc

namespace firn::server {

// The status that a probed node reports.
struct Neighbour {
  std::uint64_t cluster = 0;  // 0 if not in a cluster yet.
  NodeId node;
  std::string directory;                       // Empty from older versions.
  std::string peer_address;                    // Empty from older versions.
  std::vector<std::string> awaited_addresses;  // Its join list, while it is in no cluster.
  std::uint64_t applied = 0;                   // The log index that `members` reflects.
  std::vector<NodeId> members;
  std::uint64_t supported_level = 0;  // Cluster level (replica/command.h).
};

class ClusterClient {
 public:
  struct Setup {
    std::shared_ptr<Scheduler> scheduler;    // For waiting.
    std::vector<std::string> endpoints;      // Any nodes; at least one.
    TlsFiles tls;                            // This node's; enabled if the cluster uses TLS.
    std::vector<std::string> authorities{};  // CA files for servers; empty uses the system's.
    std::function<bool()> is_stopping;       // Polled between attempts. May be null.
    // Returns the proof to send as kNodeProofMetadata, or "" if none is available or needed. Called
    // for each attempt, and again with `was_refused` if the cluster rejects a request that had no
    // proof. May block. May be null.
    std::function<Result<std::string>(const google::protobuf::Message& request,
                                      std::uint64_t cluster, bool was_refused)>
        prove{};
    // Root token for AddMember when there is no proof. Only sent to `endpoints`.
    std::string token{};
  };
  // Returns kNotFound or kIo if a certificate cannot be read.
  static Result<std::unique_ptr<ClusterClient>> Make(Setup setup);

  // Probes once, with a 1 s timeout. Returns kIo if unreachable, kInvalidArgument if rejected.
  Result<Neighbour> Ask(const std::string& endpoint);

  // Probes the member's supported cluster level. Returns kNotFound if another node responds.
  Result<std::uint64_t> AskLevel(std::uint64_t cluster, const MemberStatus& member);

  struct Admission {
    std::uint64_t cluster = 0;
    NodeId node;
    std::vector<std::pair<NodeId, Member>> members;
  };
  // Adds the node as a learner, or updates its addresses if it is already a member. Returns
  // kInvalidArgument with the cluster's message if rejected, kClosed if stopped.
  Result<Admission> AddMember(const Member& member, std::uint64_t cluster);
  // Retries until the learner has caught up and is a voter.
  Result<void> Promote(NodeId node, std::uint64_t cluster);

  // These do not retry a rejection: they return kInvalidArgument with the cluster's message.
  Result<void> RemoveMember(NodeId node, std::uint64_t cluster);
  Result<void> PromoteNow(NodeId node, std::uint64_t cluster);

  // Sleeps between attempts. Returns false if the node is stopping.
  bool Pause();

 private:
  ClusterClient(Setup setup, std::shared_ptr<grpc::ChannelCredentials> credentials,
                std::unique_ptr<client::Client> client)
      : setup_(std::move(setup)),
        credentials_(std::move(credentials)),
        client_(std::move(client)) {}

  // A failed attempt.
  struct Problem {
    std::string text{};
    bool is_final = false;    // Retrying will not help.
    bool is_refusal = false;  // Temporary or permanent.
  };
  template <typename Response>
  using Outcome = std::variant<Response, Problem>;

  template <typename Attempt>
  auto Persist(bool is_patient, const Attempt& attempt)
      -> Result<std::variant_alternative_t<0, std::invoke_result_t<Attempt>>>;
  template <typename Request>
  Outcome<client::ResponseTo<Request>> Try(const Request& request, std::uint64_t cluster,
                                           bool is_patient);
  template <typename Request>
  Outcome<client::ResponseTo<Request>> Send(const Request& request, const std::string& proof,
                                            bool is_patient);
  Outcome<v1::AddMemberResponse> TryWithToken(const v1::AddMemberRequest& request);

  const Setup setup_;
  const std::shared_ptr<grpc::ChannelCredentials> credentials_;  // For calls to one address.
  const std::unique_ptr<client::Client> client_;                 // For calls to the leader.
};

// --- Authenticated clients.
//
// A joining node authenticates membership changes with its certificate or a root token. A member
// uses its own key (server/services/node_key.h).

struct ClientRequest {
  std::vector<std::string> endpoints;
  std::function<bool()> is_stopping{};  // As in ClusterClient::Setup.
};

// The join token is only sent to the given endpoints.
Result<std::unique_ptr<ClusterClient>> MakeNewcomerClient(
    const Config& config, const std::shared_ptr<Scheduler>& scheduler, ClientRequest request);

// The referenced objects must outlive the clients.
struct MemberContext {
  const Config& config;
  std::shared_ptr<Scheduler> scheduler;
  const Replica& replica;
  const NodeProofs& proofs;
};
Result<std::unique_ptr<ClusterClient>> MakeMemberClient(const MemberContext& member,
                                                        ClientRequest request,
                                                        ProofFor purpose = ProofFor::kItself);

// Forwards an administrator's request to the leader. Blocks for a bounded time; returns kClosed if
// no leader responds.
Result<void> ChangeAtLeader(const MemberContext& member, const MembershipRequest& request,
                            std::function<bool()> is_stopping);

}  // namespace firn::server
