// SPDX-License-Identifier: Apache-2.0
//
// The rows in which a store keeps what clients of etcd's API see. They lie under a prefix that
// clients of firn.v1 can neither read nor write, and have a past (db/compaction/version_filter.h).
//
//   'k' key              -> create, mod, version, lease, and the value if it is small
//   'v' key              -> a larger value
//   'h' revision:u64be   -> what the revision has changed, in order
//   'l' lease:u64be      -> its time to live
//   'L' lease:u64be key  -> nothing
//   'm' node:u64be       -> how clients reach the node
//
// A value has a row of its own so that counting, comparing and deleting keys reads no values: in a
// table it lies in the block of its key. The last row that a revision writes is its 'h': the
// sequence of that row is the moment at which the store was of that revision.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/limits.h"
#include "firn/result.h"

namespace firn::etcd {

// --- Rows.

inline constexpr std::string_view kRowPrefix =
    "\xff\xff\xff\xff"
    "e";
inline constexpr std::size_t kInlineValueBytesMax = 256;
// The longest key whose rows the engine can store. An 'L' row has the longest name.
inline constexpr std::size_t kEtcdKeyBytesMax =
    kKeyBytesMax - kRowPrefix.size() - 1 - sizeof(std::uint64_t);

// A key as etcd's clients see it, without its value where that has a row of its own.
struct KeyRow {
  std::uint64_t create_revision = 0;
  std::uint64_t mod_revision = 0;
  std::uint64_t version = 0;  // Puts since it was created; 0: there is no such key.
  std::uint64_t lease = 0;
  bool has_value_row = false;
  std::string_view value{};  // Where it has none.

  friend bool operator==(const KeyRow&, const KeyRow&) = default;
};
std::string Encode(const KeyRow& row);
// The value points into `bytes`. kCorruption.
Result<KeyRow> DecodeKeyRow(std::string_view bytes);

struct Change {
  bool is_delete = false;
  std::string_view key;
  // Of a put whose key the same revision has deleted again: when it was there. Else 0.
  std::uint64_t sequence = 0;

  friend bool operator==(const Change&, const Change&) = default;
};
std::string Encode(const std::vector<Change>& changes);
Result<std::vector<Change>> DecodeChanges(std::string_view bytes);

// A node of the cluster as clients of etcd's API are told of it.
struct MemberRow {
  std::string_view name;
  std::string_view client_url;

  friend bool operator==(const MemberRow&, const MemberRow&) = default;
};
std::string Encode(const MemberRow& row);
Result<MemberRow> DecodeMemberRow(std::string_view bytes);

std::string EncodeLeaseRow(std::uint64_t seconds);
Result<std::uint64_t> DecodeLeaseRow(std::string_view bytes);

std::string KeyRowName(std::string_view key);
std::string ValueRowName(std::string_view key);
std::string HistoryRowName(std::uint64_t revision);
std::string LeaseRowName(std::uint64_t lease);
std::string MemberRowName(std::uint64_t node);
std::string LeaseKeyRowName(std::uint64_t lease, std::string_view key);
// The key in the name of a 'k' row, or of a lease's key.
std::string_view KeyOfRow(std::string_view name);
std::string_view KeyOfLeaseRow(std::string_view name);
// The lease in the name of an 'l' row.
std::uint64_t LeaseOfRow(std::string_view name);

// Keys as etcd's requests name them: without an end one key, with an end of one zero byte all from
// the key on, else up to the end.
struct KeyInterval {
  std::string_view key;
  std::string_view end{};

  bool is_one_key() const { return end.empty(); }
  friend bool operator==(const KeyInterval&, const KeyInterval&) = default;
};
// The names of 'k' rows from the first up to the second.
struct RowRange {
  std::string from;
  std::string to;
};
RowRange KeyRowsOf(const KeyInterval& keys);
RowRange ValueRowsOf(const KeyInterval& keys);
RowRange LeaseKeyRowsOf(std::uint64_t lease);
RowRange LeaseRows();

// --- Row reader.
//
// The rows of a store (rows.h) as of one moment, and where such states come from.

// Walks over some rows in their order. Name and value hold until the next step.
class RowCursor {
 public:
  virtual ~RowCursor() = default;
  // Whether it stands on a row; the rest but Seek and status requires that.
  virtual bool valid() const = 0;
  virtual std::string_view name() const = 0;
  virtual std::string_view value() const = 0;
  virtual std::uint64_t sequence() const = 0;  // At which the row was written.
  virtual void Next() = 0;
  // To the first row that is not before the name.
  virtual void Seek(std::string_view name) = 0;
  // What ended the walk, if it was not the last row.
  virtual Result<void> status() const = 0;
};

class RowReader {
 public:
  struct Row {
    std::string value;
    std::uint64_t sequence = 0;  // At which it was written.
  };

  virtual ~RowReader() = default;
  virtual Result<std::optional<Row>> Get(std::string_view name) const = 0;
  // Stands on the first row of the range. The reader outlives it.
  virtual std::unique_ptr<RowCursor> Open(const RowRange& range) const = 0;

  using Visit = std::function<Result<bool>(std::string_view name, std::string_view value)>;
  // The rows of the range in order, until `visit` returns false.
  Result<void> Scan(const RowRange& range, const Visit& visit) const;
  // The same for the states of keys; one key costs no walk.
  Result<void> ScanKeys(const KeyInterval& keys, const Visit& visit) const;
};

// The moments that are kept. Thread-safe.
class History {
 public:
  virtual ~History() = default;
  // Null when that moment is no longer kept. Later than all: now.
  virtual std::unique_ptr<RowReader> At(std::uint64_t sequence) const = 0;
};

}  // namespace firn::etcd
