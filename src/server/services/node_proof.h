// SPDX-License-Identifier: Apache-2.0
//
// How a node proves that a change of members is its own, where users are enabled: it sends no
// password or token, but a signature over the request, good for that request, that cluster and a
// few minutes. A member signs with its own key (node_key.h), a newcomer with that of its
// certificate for peers, whose chain it sends along. docs/protocol/grpc.md has the bytes.
//
// Thread-safe.
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "firn/result.h"
#include "raft/types.h"
#include "replica/identity.h"
#include "rpc/tls/certificates.h"
#include "server/services/node_key.h"

struct x509_st;

namespace firn::server {

// In whose name a node asks.
enum class ProofFor : std::uint8_t {
  kItself = 0,
  kAdministrator = 1,  // The member has checked that one asked it for this.
};

// Who signed a request that was checked.
class NodeProof {
 public:
  NodeProof(NodeId member, ProofFor purpose) : member_(member), for_(purpose) {}
  explicit NodeProof(std::shared_ptr<const x509_st> certificate)
      : certificate_(std::move(certificate)) {}

  bool is_for_administrator() const { return for_ == ProofFor::kAdministrator; }
  // Whether it was this very member, which is known to be at "host:port".
  bool IsOf(NodeId member, const std::string& address) const;
  // Whether it was a node that no member has to be yet, at "host:port".
  bool IsOfNewcomer(const std::string& address) const;
  // "node 3", "a node's certificate"
  std::string name() const;

 private:
  const NodeId member_;  // 0: the certificate says who.
  const ProofFor for_ = ProofFor::kItself;
  const std::shared_ptr<const x509_st> certificate_;
};

// Of a node that is in no cluster yet. Empty where it has no certificate for peers.
Result<std::string> ProveAsNewcomer(const TlsFiles& peer_tls, std::uint64_t cluster,
                                    const google::protobuf::Message& request, const Clock& clock);

class NodeProofs {
 public:
  struct Setup {
    NodeKeys& keys;
    Identity identity;           // Of this node.
    std::string peer_authority;  // File of those who sign certificates of nodes; empty: nobody.
    const Clock& clock;
  };
  explicit NodeProofs(Setup setup) : setup_(std::move(setup)) {}

  // As NodeKeys::Sign, and so for threads that may wait.
  Result<std::string> Prove(const google::protobuf::Message& request, ProofFor purpose) const;
  // May wait for the disk. kInvalidArgument says why the proof does not count.
  Result<std::shared_ptr<const NodeProof>> Check(const google::protobuf::Message& request,
                                                 std::string_view proof) const;

  // Clocks of nodes may differ by so much, with the time on the way.
  static constexpr std::chrono::minutes kToleranceMax{5};

 private:
  const Setup setup_;
};

}  // namespace firn::server
