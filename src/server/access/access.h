// SPDX-License-Identifier: Apache-2.0
//
// A caller's identity and permissions at one auth revision.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "cluster/member/node_proof.h"
#include "etcd/auth.h"

namespace firn::server {

// What both APIs tell a caller whose denial is kStranger.
inline constexpr const char* kStrangerDenied =
    "permission denied: authentication is not enabled, so the node admits only direct clients that "
    "have a certificate, or that connect over loopback as its user, that user's group or root; "
    "join that group, enable authentication from the node's machine, or start the node with "
    "--insecure";

// When the caller's JWT expires. Other credentials set no limit for an open stream.
struct JwtExpiry {
  bool HasPassed() const {
    return clock != nullptr && std::chrono::floor<std::chrono::seconds>(clock->UnixNow()) >= time;
  }
  bool EndsWatches() const { return !spares_watches && HasPassed(); }

  const Clock* clock = nullptr;  // Null without a JWT.
  std::chrono::seconds time{0};
  bool spares_watches = false;  // Running watches and observers go on, as in etcd.
};

class Access {
 public:
  enum class Denial : std::uint8_t {
    kNone,
    kNobody,       // The caller is unauthenticated.
    kBadToken,     // The token is invalid, has expired or predates a password change.
    kOldRevision,  // The token's auth revision is out of date.
    kDenied,
    kStranger,  // Auth is disabled, and the caller is not trusted (credentials.h).
  };

  Access() = default;  // Permits everything, to a trusted caller while auth is disabled.
  explicit Access(Denial denial) : denial_(denial) {}
  Access(std::shared_ptr<const etcd::AuthState> state, std::uint64_t revision, std::string user,
         JwtExpiry expiry = {})
      : state_(std::move(state)), revision_(revision), user_(std::move(user)), expiry_(expiry) {}
  // A node may only make the membership changes that its proof allows.
  explicit Access(std::shared_ptr<const cluster::NodeProof> node);

  std::uint64_t revision() const { return revision_; }
  const std::string& user() const { return user_; }
  // A call that goes on waiting for new data or requests must check this.
  const JwtExpiry& expiry() const { return expiry_; }
  // Null unless the caller is a node.
  const cluster::NodeProof* node() const { return node_.get(); }
  Denial May(etcd::Permission::Kind kind, const etcd::KeyInterval& keys,
             etcd::Permission::Scope scope = etcd::Permission::Scope::kKeys) const;
  // Null unless the caller is a user, and auth is enabled.
  const etcd::PermittedKeys* WritableKeys(etcd::Permission::Scope scope) const;
  // Whether the caller may read or write any key of the named keyspace.
  Denial MayUseKeyspace(std::string_view name) const;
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
  JwtExpiry expiry_;
  std::shared_ptr<const cluster::NodeProof> node_;
};

}  // namespace firn::server
