// SPDX-License-Identifier: Apache-2.0
#include "server/access/access_query.h"

#include <utility>

#include "replica/state/historical_reader.h"

namespace firn::server {

Access::Denial AccessQuery::MayReadAndWrite(const etcd::KeyInterval& keys) const {
  return FirstOf(MayRead(keys), MayWrite(keys));
}

Access::Denial AccessQuery::MayUseLease(std::int64_t lease, etcd::Permission::Kind kind) const {
  Access::Denial denial = access_.IsKnown();
  if (engine_ == nullptr) {
    needs_store_ = true;
    return denial;
  }
  const auto keys = OpenRows(*engine_, etcd::LeaseKeyRowsOf(static_cast<std::uint64_t>(lease)));
  for (; denial == Access::Denial::kNone && keys->valid(); keys->Next()) {
    denial = access_.May(kind, {.key = etcd::KeyOfLeaseRow(keys->name())});
  }
  return AfterRead(keys->status(), denial);
}

Access::Denial AccessQuery::MayReadAllLeases() const {
  Access::Denial denial = access_.IsKnown();
  if (engine_ == nullptr) {
    needs_store_ = true;
    return denial;
  }
  const auto leases = OpenRows(*engine_, etcd::LeaseRows());
  for (; denial == Access::Denial::kNone && leases->valid(); leases->Next()) {
    denial = MayUseLease(static_cast<std::int64_t>(etcd::LeaseOfRow(leases->name())),
                         etcd::Permission::Kind::kRead);
  }
  return AfterRead(leases->status(), denial);
}

Access::Denial AccessQuery::AfterRead(Result<void> read, Access::Denial denial) const {
  if (read) {
    return denial;
  }
  status_ = std::move(read);
  return Access::Denial::kDenied;
}

}  // namespace firn::server
