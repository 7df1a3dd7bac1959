// SPDX-License-Identifier: Apache-2.0
//
// Identifies callers once auth is enabled (etcd/auth.h). A caller presents a token obtained with a
// password, or a certificate that names a user. The issuing node signs tokens with its own key
// (node_keys.h). Every member accepts a token until it has been idle for too long (idle_tokens.h),
// the password changes, auth is re-enabled or the issuer leaves the cluster. A store, backup or
// export is not enough to forge one. Alternatively, tokens are JWTs signed with the operator's key
// (jwt.h). Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/striped.h"
#include "cluster/member/node_keys.h"
#include "etcd/auth.h"
#include "replica/replica.h"
#include "server/access/access.h"
#include "server/access/credentials.h"
#include "server/access/idle_tokens.h"
#include "server/access/jwt.h"

namespace firn::server {

class AccessControl {
 public:
  struct TokenOptions {
    const Clock& clock;
    std::optional<JwtCodec> jwt;    // If set, only JWTs are issued and accepted.
    std::chrono::milliseconds ttl;  // For other tokens; 0 means no expiry.
    bool refuses_endless_tokens = false;
    bool acts_as_etcd = false;
    bool has_peer_ca = false;
  };
  // The referenced objects must outlive this one.
  AccessControl(const Replica& replica, cluster::NodeKeys& keys, IdleTokens& idle_tokens,
                TokenOptions tokens)
      : replica_(replica), keys_(keys), idle_tokens_(idle_tokens), tokens_(std::move(tokens)) {}

  // Cheap.
  bool is_on() const { return replica_.is_auth_enabled(); }
  // A stream cannot replace its token, so once it `is_admitted`, it no longer matters whether the
  // token has been idle or its issuer has left. Its handler decides what Access::expiry ends. May
  // fail with kCorruption or kIo.
  Result<Access> Identify(const Credentials& caller, bool is_admitted = false) const
      FIRN_EXCLUDES(mutex_);
  // Like Identify, for a request to add a member. Without a peer CA, a node's only credential is a
  // token that may have been idle for months. Idleness then does not matter if the caller is
  // trusted, because the peer port lets such a caller act as a member anyway.
  Result<Access> IdentifyJoiner(const Credentials& caller) const FIRN_EXCLUDES(mutex_);
  // Like Identify, but returns nullopt instead of reading the store or verifying a signature. For
  // event loops: it takes no shared lock for a caller whom this thread has seen.
  std::optional<Access> IdentifyInMemory(const Credentials& caller, bool is_admitted) const
      FIRN_EXCLUDES(mutex_, verified_mutex_);
  // Returns the current users and roles.
  Result<std::shared_ptr<const etcd::AuthState>> State() const FIRN_EXCLUDES(mutex_);

  // `user` must exist in `state`. Blocks on the cluster for this node's first token: worker threads
  // only. May fail with kBusy, kCorruption or kIo, or like JwtCodec::Sign.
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

    friend bool operator==(const Basis&, const Basis&) = default;
  };
  // Caches the claims of verified tokens, because verification takes ten times as long as a call.
  struct Verified {
    Basis basis;
    std::unordered_map<std::string, TokenClaims> tokens;
  };
  static constexpr std::size_t kVerifiedMax = 10'000;
  // One thread's copies from known_ and verified_, which are valid under the same conditions.
  struct ThreadCache {
    Mutex mutex;
    Known known FIRN_GUARDED_BY(mutex);
    Verified verified FIRN_GUARDED_BY(mutex);
  };
  static constexpr std::size_t kVerifiedPerThreadMax = 1'000;

  // These return false or null if the shared cache has nothing to copy either.
  bool UpdateCopy(Known& copy) const FIRN_EXCLUDES(mutex_);
  const TokenClaims* FindClaims(const std::string& token, std::uint64_t revision,
                                Verified& copy) const FIRN_EXCLUDES(verified_mutex_);
  static Access AccessByCertificate(const std::string& name, const Known& known);
  Access AccessByClaims(const TokenClaims& claims, const Known& known, bool is_admitted,
                        std::chrono::seconds now) const;
  std::chrono::seconds Now() const;
  Result<Known> Get() const FIRN_EXCLUDES(mutex_);
  // Returns nullopt if the token is invalid.
  Result<std::optional<TokenClaims>> ClaimsOf(const std::string& token, const Known& known) const
      FIRN_EXCLUDES(verified_mutex_);
  Result<std::optional<TokenClaims>> Verify(const std::string& token, const Known& known) const;

  const Replica& replica_;
  cluster::NodeKeys& keys_;
  IdleTokens& idle_tokens_;
  const TokenOptions tokens_;
  mutable Mutex mutex_;
  mutable Known known_ FIRN_GUARDED_BY(mutex_);
  mutable Mutex verified_mutex_;
  mutable Verified verified_ FIRN_GUARDED_BY(verified_mutex_);
  mutable Striped<ThreadCache> thread_caches_;
};

}  // namespace firn::server
