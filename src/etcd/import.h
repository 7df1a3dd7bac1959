// SPDX-License-Identifier: Apache-2.0
//
// Copies another store's keys into an empty store, preserving revisions. Each command carries a
// batch of revisions in order.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "etcd/store.h"
#include "firn/result.h"

namespace firn::etcd {

struct ImportedKey {
  bool is_delete = false;
  std::string_view key;
  std::uint64_t create_revision = 0;
  std::uint64_t version = 0;
  std::uint64_t lease = 0;
  std::string_view value{};

  friend bool operator==(const ImportedKey&, const ImportedKey&) = default;
};

struct Import {
  struct Revision {
    std::uint64_t number = 0;  // Must exceed the store's revision.
    std::vector<ImportedKey> keys;

    friend bool operator==(const Revision&, const Revision&) = default;
  };
  bool begins = false;  // First command of an import: the store must be empty.
  std::vector<Revision> revisions;
  // Compaction revision to set after applying `revisions`, or 0 for none.
  std::uint64_t compacted = 0;
  // Lets a watch read a put that its own revision deletes. This changes the history row, which
  // members compare, so in a log it needs cluster level 4.
  bool marks_undone_puts = false;

  friend bool operator==(const Import&, const Import&) = default;
};
void Encode(std::string& out, const Import& import);
Result<Import> DecodeImport(Decoder& in);

// Refuses with kRevisionExists or kTooManyKeys, changing nothing. Returns an Error only for storage
// failures.
Result<TxnError> Run(const Import& import, RowStore& rows, StoreState& state);

}  // namespace firn::etcd
