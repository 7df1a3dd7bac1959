// SPDX-License-Identifier: Apache-2.0
#include "server/firn/keyspace_verifier.h"

#include <cstddef>

#include "base/printable.h"
#include "db/traced_multi_get.h"

namespace firn::server {

RpcError KeyspaceNotFound(std::string_view name) {
  return {.code = rpc::RpcCode::kNotFound,
          .cause = rpc::Cause::kKeyspaceNotFound,
          .effect = rpc::Effect::kNotApplied,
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
  CachedReads reads(keyspaces.size());
  AddRows(keyspaces, reads);
  return MultiGetInMemory(view.engine(), &view.snapshot(), reads) == CachedReads::Outcome::kRead &&
         VerifyRows(keyspaces, reads);
}

void KeyspaceVerifier::AddRows(const KeyspaceNames& keyspaces, CachedReads& reads) {
  for (const auto& [number, name] : keyspaces) {
    reads.AddKey(KeyspaceRowKey(name));
  }
}

bool KeyspaceVerifier::VerifyRows(const KeyspaceNames& keyspaces, const CachedReads& reads) const {
  std::size_t index = reads.size() - keyspaces.size();
  for (const auto& [number, name] : keyspaces) {
    const Result<std::optional<KeyspaceRow>> row = DecodeKeyspaceRow(name, reads[index++].value);
    if (reads.sequence().value < has_keyspaces_at_ || !row || !*row || (*row)->number != number) {
      return false;
    }
  }
  return true;
}

}  // namespace firn::server
