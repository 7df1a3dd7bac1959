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
#include <string>
#include <string_view>
#include <vector>

#include "firn/limits.h"
#include "firn/result.h"

namespace firn::etcd {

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

}  // namespace firn::etcd
