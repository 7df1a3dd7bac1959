// SPDX-License-Identifier: Apache-2.0
//
// The etcd API's rows while a log entry is applied. The engine receives an entry's writes only at
// the end, so this class overlays the writes so far on the stored rows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/key_counts.h"
#include "etcd/rows.h"
#include "etcd/store.h"
#include "replica/state/group_reader.h"

namespace firn {

class EtcdRows final : public etcd::RowStore {
 public:
  // The entry's write batch.
  struct Operations {
    std::string& encoded;
    std::uint64_t& count;
    std::uint64_t first_revision = 0;  // The first operation's sequence.
    std::uint64_t count_max = 0;
    bool is_wide = false;  // Limited in bytes instead of by `count_max`.
  };

  EtcdRows(GroupReader& stored, const Operations& operations, etcd::KeyCounts& key_counts)
      : stored_(stored), operations_(operations), key_counts_(key_counts) {}

  Result<std::optional<Row>> Get(std::string_view name) const override;
  std::unique_ptr<etcd::RowCursor> Open(const etcd::RowRange& range) const override;
  void Put(std::string_view name, std::string_view value) override;
  void Delete(std::string_view name) override;
  void CountKey(std::string_view key, int change) override {
    key_counts_.Note(key, change, sequence());
  }
  std::uint64_t sequence() const override {
    return operations_.first_revision + operations_.count - 1;
  }
  std::uint64_t room() const override;
  etcd::ByteBudget byte_budget() const override;

 private:
  struct Written {
    bool is_deleted = false;
    std::size_t offset = 0;  // The value's position in the write batch, which only grows.
    std::size_t size = 0;
    std::uint64_t sequence = 0;
  };
  using WrittenRows = std::map<std::string, Written, std::less<>>;
  class Cursor;

  // Valid until the next write.
  std::string_view ValueOf(const Written& written) const {
    return std::string_view(operations_.encoded).substr(written.offset, written.size);
  }

  GroupReader& stored_;
  const Operations operations_;
  etcd::KeyCounts& key_counts_;
  WrittenRows written_;
};

}  // namespace firn
