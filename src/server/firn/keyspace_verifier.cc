// SPDX-License-Identifier: Apache-2.0
#include "server/firn/keyspace_verifier.h"

#include <algorithm>
#include <cstddef>

#include "base/printable.h"

namespace firn::server {

RpcError KeyspaceNotFound(std::string_view name) {
  return {.code = rpc::RpcCode::kNotFound,
          .reason = v1::ErrorDetail::KEYSPACE_NOT_FOUND,
          .text = "keyspace \"" + Printable(name) +
                  "\" does not exist or was dropped; create it, or open it again"};
}

std::optional<RpcError> KeyspaceVerifier::Verify(const StoreView& view,
                                                 const KeyspaceNames& keyspaces) {
  for (const auto& [number, name] : keyspaces) {
    const Result<std::optional<KeyspaceRow>> row = view.FindKeyspace(name);
    if (!row) {
      return RpcErrorOf(row.error());
    }
    if (!*row || (*row)->number != number) {
      return KeyspaceNotFound(name);
    }
    if (view.revision() < has_keyspaces_at_) {
      has_keyspaces_at_ = view.revision();
    }
  }
  return std::nullopt;
}

bool KeyspaceVerifier::VerifyInMemory(const StoreView& view, const KeyspaceNames& keyspaces) const {
  return std::ranges::all_of(keyspaces, [&](const auto& keyspace) {
    const auto& [number, name] = keyspace;
    const auto read = view.engine().GetInMemory(KeyspaceRowKey(name), &view.snapshot());
    if (view.revision() < has_keyspaces_at_ || !read || !*read) {
      return false;
    }
    const Result<std::optional<KeyspaceRow>> row = DecodeKeyspaceRow(name, (*read)->value);
    return row && *row && (*row)->number == number;
  });
}

}  // namespace firn::server
