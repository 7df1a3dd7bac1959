// SPDX-License-Identifier: Apache-2.0
//
// Key layout and shared state of keyspaces. All keyspaces share the database's tree. Their keys
// start with a reserved eight-byte mark and the keyspace number:
//
//   mark  number:u32 big-endian  key
//
// Keyspace 0 lists the keyspaces, with one row per name.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/mutex.h"
#include "firn/options.h"

namespace firn {

inline constexpr std::string_view kKeyspaceMark("\xFF\xF1\x52\x4E\xA7\x3C\x9B\xE4", 8);
inline constexpr std::string_view kKeyspacesEnd("\xFF\xF1\x52\x4E\xA7\x3C\x9B\xE5", 8);
inline constexpr std::size_t kKeyspacePrefixBytes = 12;

inline bool IsKeyspaceKey(std::string_view key) { return key.starts_with(kKeyspaceMark); }

// Strips the keyspace prefix, if any.
inline std::string_view UserKeyOf(std::string_view stored) {
  return IsKeyspaceKey(stored) ? stored.substr(std::min(stored.size(), kKeyspacePrefixBytes))
                               : stored;
}

inline std::string KeyspacePrefix(std::uint32_t number) {
  std::string prefix(kKeyspaceMark);
  for (int shift = 24; shift >= 0; shift -= 8) {
    prefix.push_back(static_cast<char>(number >> shift));
  }
  return prefix;
}

// Returns the keyspace number. Requires IsKeyspaceKey(key).
inline std::uint32_t NumberOf(std::string_view key) {
  std::uint32_t number = 0;
  for (std::size_t i = kKeyspaceMark.size(); i < kKeyspacePrefixBytes && i < key.size(); ++i) {
    number = number << 8 | static_cast<std::uint8_t>(key[i]);
  }
  return number;
}

namespace internal {

// State shared by all handles of a keyspace.
struct Keyspace {
  Keyspace(std::string keyspace_name, std::uint32_t keyspace_number)
      : name(std::move(keyspace_name)),
        number(keyspace_number),
        prefix(KeyspacePrefix(keyspace_number)),
        end(KeyspacePrefix(keyspace_number + 1)) {}

  const std::string name;
  const std::uint32_t number;
  const std::string prefix;
  const std::string end;  // Exclusive upper bound.
  // Set before the write that deletes its keys, so that no key is added afterwards.
  std::atomic<bool> is_dropped{false};
  std::atomic<std::int64_t> expire_after_ms{0};  // Default TTL of puts; 0 means none.
};

}  // namespace internal

// Per-keyspace overrides of the database's compression. Thread-safe. Without overrides a lookup
// costs one load.
class KeyspaceCodecs {
 public:
  void Set(std::uint32_t number, Compression compression) {
    MutexLock lock(mutex_);
    codecs_[number] = compression;
    used_.fetch_or(BitOf(compression), std::memory_order_release);
  }
  // Whether any keyspace overrides the database with this compression.
  bool HasAny(Compression compression) const {
    return (used_.load(std::memory_order_acquire) & BitOf(compression)) != 0;
  }
  Compression CodecFor(std::string_view key, Compression otherwise) const {
    if (used_.load(std::memory_order_acquire) == 0 || !IsKeyspaceKey(key)) {
      return otherwise;
    }
    MutexLock lock(mutex_);
    const auto found = codecs_.find(NumberOf(key));
    return found == codecs_.end() ? otherwise : found->second;
  }

 private:
  static unsigned BitOf(Compression compression) {
    return 1U << static_cast<unsigned>(compression);
  }

  std::atomic<unsigned> used_{0};  // The compressions that were ever set.
  mutable Mutex mutex_;
  std::map<std::uint32_t, Compression> codecs_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
