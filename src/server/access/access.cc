// SPDX-License-Identifier: Apache-2.0

#include "server/access/access.h"

#include <utility>

#include "etcd/keyspace_grant.h"

namespace firn::server {

Access::Access(std::shared_ptr<const cluster::NodeProof> node)
    : denial_(node->is_for_administrator() ? Denial::kNone : Denial::kDenied),
      user_(node->name()),
      node_(std::move(node)) {}

const etcd::User* Access::FindUser() const {
  const auto user = state_->users.find(user_);
  return user == state_->users.end() ? nullptr : &user->second;
}

Access::Denial Access::May(etcd::Permission::Kind kind, const etcd::KeyInterval& keys,
                           etcd::Permission::Scope scope) const {
  if (state_ == nullptr) {
    return denial_;
  }
  const etcd::User* user = FindUser();
  return user != nullptr && state_->KeysOf(*user, kind, scope).Contains(keys) ? Denial::kNone
                                                                              : Denial::kDenied;
}

const etcd::PermittedKeys* Access::WritableKeys(etcd::Permission::Scope scope) const {
  const etcd::User* user = state_ == nullptr ? nullptr : FindUser();
  return user != nullptr ? &state_->KeysOf(*user, etcd::Permission::Kind::kWrite, scope) : nullptr;
}

Access::Denial Access::MayUseKeyspace(std::string_view name) const {
  if (state_ == nullptr) {
    return denial_;
  }
  const etcd::User* user = FindUser();
  const auto has_grant = [&](etcd::Permission::Kind kind) {
    return state_->KeysOf(*user, kind, etcd::Permission::Scope::kKeyspaces)
        .Overlaps({.key = etcd::GrantKeyOf(name, ""), .end = etcd::GrantEndOf(name)});
  };
  using enum etcd::Permission::Kind;
  return user != nullptr && (has_grant(kRead) || has_grant(kWrite)) ? Denial::kNone
                                                                    : Denial::kDenied;
}

Access::Denial Access::MayAdminister() const {
  return state_ == nullptr || HasRole(etcd::kRootName) ? denial_ : Denial::kDenied;
}

bool Access::HasRole(std::string_view role) const {
  const etcd::User* user = state_ == nullptr ? nullptr : FindUser();
  return user != nullptr && user->HasRole(role);
}

}  // namespace firn::server
