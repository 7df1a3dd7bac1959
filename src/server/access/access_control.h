// SPDX-License-Identifier: Apache-2.0
//
// Credentials, tokens and permissions, used once auth is enabled (etcd/auth.h). A caller presents a
// token obtained with a password, or a certificate that names a user. The issuing node signs tokens
// with its own key (node_key.h). Every member accepts a token until the password changes, auth is
// re-enabled or the issuer leaves the cluster. A store, backup or export is not enough to forge
// one. Alternatively, tokens are JWTs signed with the operator's key (jwt.h). Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "etcd/auth.h"
#include "raft/types.h"
#include "replica/replica.h"
#include "server/access/jwt.h"
#include "server/access/node_keys.h"
#include "server/member/cluster_level.h"

namespace firn::server {

// --- Credentials.

// Metadata key for a node proof, in requests and responses.
inline constexpr const char* kNodeProofMetadata = "firn-node-proof-bin";

// Only the transport fills this in. The certificate name comes from the TLS session, never from
// client-supplied text. Tokens are verified by their signature.
struct Credentials {
  std::string token;             // Metadata or header `token`, or `authorization: Bearer TOKEN`.
  std::string certificate_name;  // Common name of the verified client certificate; empty: none.
  std::string address;           // Client address, without the port.
  std::string node_proof{};      // Verified by its signature (node_key.h).
};

// Either value may include the scheme (RFC 6750) or be a bare token, as etcd clients send it.
std::string TokenFrom(const std::string& token, const std::string& authorization);

// --- Access control.

// A caller's identity and permissions at one auth revision.
class Access {
 public:
  enum class Denial : std::uint8_t {
    kNone,
    kNobody,       // The caller is unauthenticated.
    kBadToken,     // The token is invalid, has expired or predates a password change.
    kOldRevision,  // The token's auth revision is out of date.
    kDenied,
  };

  Access() = default;  // Auth is disabled: permits everything.
  explicit Access(Denial denial) : denial_(denial) {}
  Access(std::shared_ptr<const etcd::AuthState> state, std::uint64_t revision, std::string user)
      : state_(std::move(state)), revision_(revision), user_(std::move(user)) {}
  // A node may only make the membership changes that its proof allows.
  explicit Access(std::shared_ptr<const NodeProof> node);

  std::uint64_t revision() const { return revision_; }
  const std::string& user() const { return user_; }
  // Null unless the caller is a node.
  const NodeProof* node() const { return node_.get(); }
  Denial May(etcd::Permission::Kind kind, const etcd::KeyInterval& keys) const;
  Denial MayAdminister() const;
  // Returns kNone if the caller is authenticated.
  Denial IsKnown() const { return denial_; }
  bool HasRole(std::string_view role) const;

 private:
  const etcd::User* FindUser() const;

  Denial denial_ = Denial::kNone;
  std::shared_ptr<const etcd::AuthState> state_;  // If null, denial_ decides every check.
  std::uint64_t revision_ = 0;
  std::string user_;
  std::shared_ptr<const NodeProof> node_;
};

class AccessControl {
 public:
  struct TokenOptions {
    const Clock& clock;
    std::optional<JwtCodec> jwt;    // If set, only JWTs are issued and accepted.
    std::chrono::milliseconds ttl;  // For other tokens; 0 means no expiry.
  };
  // The referenced objects must outlive this one.
  AccessControl(const Replica& replica, NodeKeys& keys, ClusterLevel& level, TokenOptions tokens)
      : replica_(replica), keys_(keys), level_(level), tokens_(std::move(tokens)) {}

  // Cheap.
  bool is_on() const { return replica_.is_auth_enabled(); }
  // Whether Identify neither reads the store nor verifies a signature.
  bool CanIdentifyWithoutBlocking(const Credentials& caller) const
      FIRN_EXCLUDES(mutex_, verified_mutex_);
  // A stream cannot replace its token, so once it `is_admitted`, it no longer matters whether the
  // token has expired or its issuer has left. May fail with kCorruption or kIo.
  Result<Access> Identify(const Credentials& caller, bool is_admitted = false) const
      FIRN_EXCLUDES(mutex_);
  // Returns the current users and roles.
  Result<std::shared_ptr<const etcd::AuthState>> State() const FIRN_EXCLUDES(mutex_);

  // `user` must exist in `state`. Blocks on the cluster for this node's first token, and while any
  // member runs an older release: worker threads only. May fail with kBusy, kCorruption or kIo,
  // or like JwtCodec::Sign.
  Result<std::string> IssueToken(const etcd::AuthState& state, const std::string& user) const;

 private:
  struct Known {
    std::uint64_t revision = 0;
    std::shared_ptr<const etcd::AuthState> state;
  };
  // The state that token validity depends on.
  struct Basis {
    std::uint64_t revision = 0;    // Auth revision.
    std::uint64_t generation = 0;  // See NodeKeys::Generation.
    bool is_raised = false;        // Raising the cluster level invalidates legacy tokens.

    friend bool operator==(const Basis&, const Basis&) = default;
  };
  // Caches the claims of verified tokens, because verification takes ten times as long as a call.
  struct Verified {
    Basis basis;
    std::unordered_map<std::string, TokenClaims> tokens;
  };
  static constexpr std::size_t kVerifiedMax = 10'000;

  Result<Known> Get() const FIRN_EXCLUDES(mutex_);
  // Returns nullopt if the token is invalid.
  Result<std::optional<TokenClaims>> ClaimsOf(const std::string& token, const Known& known) const
      FIRN_EXCLUDES(verified_mutex_);
  Result<std::optional<TokenClaims>> Verify(const std::string& token, const Known& known) const;

  const Replica& replica_;
  NodeKeys& keys_;
  ClusterLevel& level_;
  const TokenOptions tokens_;
  mutable Mutex mutex_;
  mutable Known known_ FIRN_GUARDED_BY(mutex_);
  mutable Mutex verified_mutex_;
  mutable Verified verified_ FIRN_GUARDED_BY(verified_mutex_);
};

// --- User token.
//
// A token has the form USER.NODE.SIGNATURE. The issuer signs the user name, the password hash and
// the nonce chosen when auth was enabled, so changing any of them invalidates it. Name bytes that
// metadata cannot carry are escaped as %XX, and the signature is hex. If the token expires, the
// time follows both the signed bytes and the signature, as a varint. Pure functions.

struct UserToken {
  std::string user;
  NodeId node;  // The issuer.
  std::string signature;

  friend bool operator==(const UserToken&, const UserToken&) = default;
};
std::string Encode(const UserToken& token);
// Returns nullopt if the text is malformed.
std::optional<UserToken> DecodeUserToken(std::string_view text);

// Returns the bytes that a token's signature covers. The user must exist.
std::string SignedBytes(const etcd::AuthState& state, const std::string& user);

// Builds a legacy token, USER.MAC, keyed by a secret in the store. Used while any member runs a
// release without node keys. The user must exist.
std::string MakeLegacyToken(const etcd::AuthState& state, const std::string& user);

}  // namespace firn::server
