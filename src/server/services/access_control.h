// SPDX-License-Identifier: Apache-2.0
//
// Who may do what, once users and roles are enabled (etcd/auth.h). A caller shows a token, which it
// gets for a password, or a certificate with the name of a user. The node that issues a token signs
// it with its own key (node_key.h), and every member accepts it until the user's password changes,
// users are enabled anew, or that node leaves the cluster. Nothing in a store, a backup or an
// export is enough to make one. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/mutex.h"
#include "etcd/auth.h"
#include "raft/types.h"
#include "replica/replica.h"
#include "server/services/cluster_level.h"
#include "server/services/node_key.h"

namespace firn::server {

// --- Credentials.

// Metadata of a call that carries a node's proof, and of an answer that gives one.
inline constexpr const char* kNodeProofMetadata = "firn-node-proof-bin";

// What the transport knows about a caller. Only the transport fills it in: a certificate name comes
// from the TLS session, never from text that the client sent. A token proves itself by its
// signature.
struct Credentials {
  std::string token;             // Metadata or header `token`, or `authorization: Bearer TOKEN`.
  std::string certificate_name;  // Common name of the verified client certificate; empty: none.
  std::string address;           // Of the client, without its port.
  std::string node_proof{};      // Of a node; proves itself by its signature (node_key.h).
};

// `authorization` may name its scheme, as RFC 6750 has it, or be the token alone, as etcd's clients
// send it.
std::string TokenFrom(const std::string& token, const std::string& authorization);

// --- Access control.

class NodeProof;

// What is known of a caller, as of one revision of users and roles.
class Access {
 public:
  enum class Denial : std::uint8_t {
    kNone,
    kNobody,    // Nobody has said who he is.
    kBadToken,  // It is of no user, or of an older password.
    kDenied,
  };

  Access() = default;  // Of a cluster where all may do all.
  explicit Access(Denial denial) : denial_(denial) {}
  Access(std::shared_ptr<const etcd::AuthState> state, std::uint64_t revision, std::string user)
      : state_(std::move(state)), revision_(revision), user_(std::move(user)) {}
  // A node may change members alone; what of them, its proof says.
  explicit Access(std::shared_ptr<const NodeProof> node);

  std::uint64_t revision() const { return revision_; }
  const std::string& user() const { return user_; }
  // Null for everybody but nodes.
  const NodeProof* node() const { return node_.get(); }
  Denial May(etcd::Permission::Kind kind, const etcd::KeyInterval& keys) const;
  Denial MayAdminister() const;
  // Whether he has said who he is.
  Denial IsKnown() const { return denial_; }
  bool HasRole(std::string_view role) const;

 private:
  const etcd::User* FindUser() const;

  Denial denial_ = Denial::kNone;
  std::shared_ptr<const etcd::AuthState> state_;  // Null: all is permitted, or nothing.
  std::uint64_t revision_ = 0;
  std::string user_;
  std::shared_ptr<const NodeProof> node_;
};

class AccessControl {
 public:
  // All outlive it.
  AccessControl(const Replica& replica, NodeKeys& keys, ClusterLevel& level)
      : replica_(replica), keys_(keys), level_(level) {}

  // Cheap.
  bool is_on() const { return replica_.is_auth_enabled(); }
  // Whether Identify neither reads the store nor verifies a signature.
  bool IdentifiesAtOnce(const Credentials& caller) const FIRN_EXCLUDES(mutex_, verified_mutex_);
  // kCorruption, kIo.
  Result<Access> Identify(const Credentials& caller) const FIRN_EXCLUDES(mutex_);
  // Of now.
  Result<std::shared_ptr<const etcd::AuthState>> State() const FIRN_EXCLUDES(mutex_);

  // A token for a user of this state. Blocks for the cluster when it is the first of this node, and
  // while members of an earlier release take part: worker threads only. kBusy, kCorruption, kIo.
  Result<std::string> IssueToken(const etcd::AuthState& state, const std::string& user) const;

 private:
  struct Known {
    std::uint64_t revision = 0;
    std::shared_ptr<const etcd::AuthState> state;
  };
  // What the validity of tokens depends on.
  struct Basis {
    std::uint64_t revision = 0;    // Of users and roles.
    std::uint64_t generation = 0;  // Of members and their keys.
    bool is_raised = false;        // The level: tokens of the former kind have ended.

    friend bool operator==(const Basis&, const Basis&) = default;
  };
  // Tokens that were verified, with their users: a verification takes ten times as long as a call.
  struct Verified {
    Basis basis;
    std::unordered_map<std::string, std::string> tokens;
  };
  static constexpr std::size_t kVerifiedMax = 10'000;

  Result<Known> Get() const FIRN_EXCLUDES(mutex_);
  // The user whose token it is; nothing: it holds no more, or never did.
  Result<std::optional<std::string>> UserOf(const std::string& token, const Known& known) const
      FIRN_EXCLUDES(verified_mutex_);
  Result<std::optional<std::string>> Verify(const std::string& token, const Known& known) const;

  const Replica& replica_;
  NodeKeys& keys_;
  ClusterLevel& level_;
  mutable Mutex mutex_;
  mutable Known known_ FIRN_GUARDED_BY(mutex_);
  mutable Mutex verified_mutex_;
  mutable Verified verified_ FIRN_GUARDED_BY(verified_mutex_);
};

// --- User token.
//
// The text of a token, which a user gets for a password: USER.NODE.SIGNATURE. The node that issued
// it has signed the user's name and password hash and the nonce of the time when users were
// enabled, so a token holds until one of them changes. Bytes of a name that metadata cannot carry
// are %XX, the signature is hexadecimal. Pure functions.

struct UserToken {
  std::string user;
  NodeId node;  // That issued it.
  std::string signature;

  friend bool operator==(const UserToken&, const UserToken&) = default;
};
std::string Encode(const UserToken& token);
// Nothing when the text is none.
std::optional<UserToken> DecodeUserToken(std::string_view text);

// What the signature is of. The user exists.
std::string SignedBytes(const etcd::AuthState& state, const std::string& user);

// A token as releases without node keys issue and accept it: USER.MAC, by a secret that is in the
// store. For clusters that still have members of such a release. The user exists.
std::string MakeFormerToken(const etcd::AuthState& state, const std::string& user);

}  // namespace firn::server
