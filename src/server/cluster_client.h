// SPDX-License-Identifier: Apache-2.0
//
// What a node asks of other servers: who they are, to be let into their cluster, to be given a
// vote, and that they remember where it is now. AddMember and Promote go on until they are
// answered, or refused for good, or told to stop.
//
// Calls block.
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

// --- Cluster client.

class ChannelCredentials;
}  // namespace grpc

namespace firn::server {

// What somebody at an address has said of itself.
struct Neighbour {
  std::uint64_t cluster = 0;  // 0: in none yet.
  NodeId node;
  std::string directory;                       // Empty: an older version, which does not say.
  std::string peer_address;                    // Empty: an older version, which does not say.
  std::vector<std::string> awaited_addresses;  // In no cluster yet: whom it asks.
  std::uint64_t applied = 0;                   // The index as of which these are the members.
  std::vector<NodeId> members;
  std::uint64_t supported_level = 0;  // Of a cluster (replica/command.h).
};

class ClusterClient {
 public:
  struct Setup {
    std::shared_ptr<Scheduler> scheduler;  // For waiting.
    std::vector<std::string> endpoints;    // Of any nodes; at least one.
    TlsFiles tls;                          // Of this node; on if the cluster's is.
    std::vector<std::string>
        authorities{};                  // Files of those who sign for servers; none: the system's.
    std::function<bool()> is_stopping;  // Asked between attempts. May be null.
    // That this node may ask this of the cluster, for kNodeProofMetadata; empty: it has no proof,
    // or none is needed. Called for each attempt, and again with `was_refused` if the cluster
    // refuses a request without one. May block. Null: as empty.
    std::function<Result<std::string>(const google::protobuf::Message& request,
                                      std::uint64_t cluster, bool was_refused)>
        prove{};
    // Of root, for AddMember where there is no proof. Sent to `endpoints` and nobody else.
    std::string token{};
  };
  // kNotFound, kIo: a certificate cannot be read.
  static Result<std::unique_ptr<ClusterClient>> Make(Setup setup);

  // Once, for a second at most. kIo: nobody has answered; kInvalidArgument: somebody refuses to.
  Result<Neighbour> Ask(const std::string& endpoint);

  // The level of a cluster that its member supports, as Ask. kNotFound: another node is there now.
  Result<std::uint64_t> AskLevel(std::uint64_t cluster, const MemberStatus& member);

  struct Admission {
    std::uint64_t cluster = 0;
    NodeId node;
    std::vector<std::pair<NodeId, Member>> members;
  };
  // Adds the node of this directory as a learner; the same again for one that was added before,
  // whose addresses are changed to these. kInvalidArgument when the cluster refuses it, with the
  // cluster's words; kClosed when told to stop.
  Result<Admission> AddMember(const Member& member, std::uint64_t cluster);
  // Until the learner has caught up and has its vote.
  Result<void> Promote(NodeId node, std::uint64_t cluster);

  // Once: kInvalidArgument when the cluster refuses it, with its words.
  Result<void> RemoveMember(NodeId node, std::uint64_t cluster);
  Result<void> PromoteNow(NodeId node, std::uint64_t cluster);

  // Waits a moment between two attempts. False: told to stop.
  bool Pause();

 private:
  ClusterClient(Setup setup, std::shared_ptr<grpc::ChannelCredentials> credentials,
                std::unique_ptr<client::Client> client)
      : setup_(std::move(setup)),
        credentials_(std::move(credentials)),
        client_(std::move(client)) {}

  // What came of an attempt that was not answered as hoped.
  struct Problem {
    std::string text{};
    bool is_final = false;    // Asking again gives the same.
    bool is_refusal = false;  // For now, or for good.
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
  const std::shared_ptr<grpc::ChannelCredentials> credentials_;  // For questions to one address.
  const std::unique_ptr<client::Client> client_;  // For calls that the leader answers.
};

// --- Node clients.
//
// Clients by which a node asks the cluster for changes of members, and how it proves there that it
// may: by its certificate or a token of root while it is a newcomer, by its own key once it is a
// member (server/services/node_key.h).

struct ClientRequest {
  std::vector<std::string> endpoints;
  std::function<bool()> is_stopping{};  // As in ClusterClient::Setup.
};

// A token goes to these endpoints alone.
Result<std::unique_ptr<ClusterClient>> MakeNewcomerClient(
    const Config& config, const std::shared_ptr<Scheduler>& scheduler, ClientRequest request);

// All of it outlives the clients.
struct MemberContext {
  const Config& config;
  std::shared_ptr<Scheduler> scheduler;
  const Replica& replica;
  const NodeProofs& proofs;
};
Result<std::unique_ptr<ClusterClient>> MakeMemberClient(const MemberContext& member,
                                                        ClientRequest request,
                                                        ProofFor purpose = ProofFor::kItself);

// Has the leader carry out what an administrator has asked of this member. Blocks for some seconds
// at most. kClosed: no leader has answered in time.
Result<void> ChangeAtLeader(const MemberContext& member, const MembershipRequest& request,
                            std::function<bool()> is_stopping);

}  // namespace firn::server
