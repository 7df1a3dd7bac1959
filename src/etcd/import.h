// SPDX-License-Identifier: Apache-2.0
//
// Brings the keys of another store into an empty one, with their revisions: one command has some
// revisions, in order.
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
    std::uint64_t number = 0;  // Above all of the store.
    std::vector<ImportedKey> keys;

    friend bool operator==(const Revision&, const Revision&) = default;
  };
  bool begins = false;  // The first of its import: the store has to be empty.
  std::vector<Revision> revisions;
  // After them: states before this one were compacted. 0: nothing is said of that.
  std::uint64_t compacted = 0;

  friend bool operator==(const Import&, const Import&) = default;
};
void Encode(std::string& out, const Import& import);
Result<Import> DecodeImport(Decoder& in);

// kRevisionExists: the store has it already, and nothing was done. kTooManyKeys. Errors are the
// disk's.
Result<TxnError> Run(const Import& import, RowStore& rows, StoreState& state);

}  // namespace firn::etcd
