// SPDX-License-Identifier: Apache-2.0
//
// The rows that hold etcd data. Their prefix is inaccessible to
// firn.v1 clients, and their old versions are retained (db/compaction/version_filter.h).
//
//   'k' key              -> create, mod, version, lease, and the value if it is small
//   'v' key              -> a larger value
//   'h' revision:u64be   -> what the revision has changed, in order
//   'l' lease:u64be      -> its time to live
//   'L' lease:u64be key  -> nothing
//   'R' lease:u64be      -> nothing; its sequence is that of the last logged renewal
//   'm' node:u64be       -> how clients reach the node
//
// A large value has its own row so that counting, comparing and deleting keys does not read it:
// tables store a value in the same block as its key. A revision writes its 'h' row last, so a read
// at that row's sequence sees the store at that revision.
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

// A key's metadata, and its value if that is stored inline.
struct KeyRow {
  std::uint64_t create_revision = 0;
  std::uint64_t mod_revision = 0;
  std::uint64_t version = 0;  // Puts since creation; 0 if the key does not exist.
  std::uint64_t lease = 0;
  bool has_value_row = false;
  std::string_view value{};  // Set only if !has_value_row.

  friend bool operator==(const KeyRow&, const KeyRow&) = default;
};
std::string Encode(const KeyRow& row);
// The value points into `bytes`. Fails with kCorruption.
Result<KeyRow> DecodeKeyRow(std::string_view bytes);

struct Change {
  bool is_delete = false;
  std::string_view key;
  // The sequence of a put whose key was deleted later in the same revision; otherwise 0.
  std::uint64_t sequence = 0;

  friend bool operator==(const Change&, const Change&) = default;
};
std::string Encode(const std::vector<Change>& changes);
Result<std::vector<Change>> DecodeChanges(std::string_view bytes);

// A cluster member as reported to etcd clients.
struct MemberRow {
  std::string_view name;
  std::string_view client_url;

  friend bool operator==(const MemberRow&, const MemberRow&) = default;
};
std::string Encode(const MemberRow& row);
Result<MemberRow> DecodeMemberRow(std::string_view bytes);

std::string EncodeLeaseRow(std::uint64_t seconds);
Result<std::uint64_t> DecodeLeaseRow(std::string_view bytes);

std::string BigEndian(std::uint64_t value);
std::string KeyRowName(std::string_view key);
std::string ValueRowName(std::string_view key);
std::string HistoryRowName(std::uint64_t revision);
std::string LeaseRowName(std::uint64_t lease);
std::string RenewalRowName(std::uint64_t lease);
std::string MemberRowName(std::uint64_t node);
std::string LeaseKeyRowName(std::uint64_t lease, std::string_view key);
// Extract the key from the name of a 'k' or 'L' row, respectively.
std::string_view KeyOfRow(std::string_view name);
std::string_view KeyOfLeaseRow(std::string_view name);
// The lease in the name of an 'l' or 'R' row.
std::uint64_t LeaseOfRow(std::string_view name);
// The revision in the name of an 'h' row.
inline std::uint64_t RevisionOfRow(std::string_view name) { return LeaseOfRow(name); }

// A key range in etcd's convention. An empty `end` means one key, and "\0" means all keys from
// `key` on. Any other `end` is an exclusive bound.
struct KeyInterval {
  std::string_view key;
  std::string_view end{};

  bool is_one_key() const { return end.empty(); }
  friend bool operator==(const KeyInterval&, const KeyInterval&) = default;
};
inline constexpr std::string_view kOpenEnd("\0", 1);
inline constexpr KeyInterval kAllKeys{.key = kOpenEnd, .end = kOpenEnd};

// The row names in [from, to).
struct RowRange {
  std::string from;
  std::string to;
};
RowRange KeyRowsOf(const KeyInterval& keys);
RowRange ValueRowsOf(const KeyInterval& keys);
RowRange LeaseKeyRowsOf(std::uint64_t lease);
RowRange LeaseRows();
RowRange RenewalRows();

}  // namespace firn::etcd
