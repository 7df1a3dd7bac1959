// SPDX-License-Identifier: Apache-2.0
//
// What the check of an access rule may ask about the caller. Not thread-safe.
#pragma once

#include <cstdint>

#include "db/engine.h"
#include "etcd/auth.h"
#include "server/access/access.h"

namespace firn::server {

class AccessQuery {
 public:
  // If `engine` is null, reads are skipped and needs_store() reports whether any was needed.
  AccessQuery(const Access& access, const Engine* engine) : access_(access), engine_(engine) {}

  bool needs_store() const { return needs_store_; }
  // If a read of the store has failed, the check has denied the call without knowing.
  const Result<void>& status() const { return status_; }
  const Access& access() const { return access_; }
  // For a check that is too long for an event loop. If this returns false, the check must skip that
  // work. Like one that needs the store, it then runs again on a worker before it admits the call.
  bool MayTakeLong() const {
    needs_store_ = needs_store_ || engine_ == nullptr;
    return engine_ != nullptr;
  }
  Access::Denial MayRead(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kRead, keys);
  }
  Access::Denial MayWrite(const etcd::KeyInterval& keys) const {
    return access_.May(etcd::Permission::Kind::kWrite, keys);
  }
  Access::Denial MayReadAndWrite(const etcd::KeyInterval& keys) const;
  // Checks every key attached to the lease.
  Access::Denial MayUseLease(std::int64_t lease, etcd::Permission::Kind kind) const;
  // Checks the keys of every lease.
  Access::Denial MayReadAllLeases() const;

 private:
  Access::Denial AfterRead(Result<void> read, Access::Denial denial) const;

  const Access& access_;
  const Engine* const engine_;
  mutable bool needs_store_ = false;
  mutable Result<void> status_;
};

// Returns the first denial that is not kNone.
template <typename... Denials>
Access::Denial FirstOf(Access::Denial first, Denials... rest) {
  if constexpr (sizeof...(rest) > 0) {
    return first != Access::Denial::kNone ? first : FirstOf(rest...);
  }
  return first;
}

}  // namespace firn::server
